/** The types that no schema expresses: a tagged union, a recursive or open object, and the input of metrics. */

export interface ErrorAnswer {
  error: string
  message: string
  [detail: string]: unknown
}

/** How the CLI connects to a box directly. No command data passes through the coordinator. */
export type Access =
  | {
      kind: 'namespace'
      /** The box's folder. */
      folder: string
      /** Enter by this process's PID namespace after comparing the inode: a pid alone is no identity. */
      pid: number
      pidNamespaceInode: string
      userNamespace: boolean
      machineID: string
      bootID: string
    }
  | { kind: 'session'; folder: string; machineID: string; bootID: string }
  | {
      kind: 'docker'
      /** The Engine's address. */
      host: string
      /** For `tcp://`: paths of PEM files. */
      tls?: { ca: string; cert: string; key: string }
      /** The id of the container. */
      container: string
      /** The working directory of commands. */
      folder: string
      /** The user that commands run as; root if missing. */
      user?: string
      /** The container ids of the box's services, by name. */
      services?: Record<string, string>
    }
  | {
      kind: 'ssh'
      host: string
      port: number
      user: string
      /** The only host key to accept, in OpenSSH format. */
      hostKey: string
      /** The working directory of commands. */
      folder: string
    }
  | {
      /** Commands run through the provider's API. */
      kind: 'exec'
      provider: string
      /** Names the box, in the provider's own terms. */
      target: Record<string, string>
      /** A credential for this box alone, and when it expires. Without one, the CLI uses its own credentials. */
      token?: string
      expiresAt?: string
      folder: string
    }
  /** Commands cannot run in this box. */
  | { kind: 'none'; why: string }

export interface ExplanationNodeView {
  fact: string
  /** The source of the fact. */
  source: string
  /** When the fact began or was observed; null if it has no timestamp. */
  at: string | null
  children: ExplanationNodeView[]
}

/** What metrics show of cleanup. An age is 0 if there is nothing. */
export interface CleanupHealth {
  oldestOrphanSeconds: number
  /** Among the removals that are neither finished nor blocked. */
  oldestRemovalSeconds: number
  /** Of each backend's latest sweep. */
  coverage: { labels: Record<'project' | 'backend' | 'location' | 'kind', string>; isComplete: boolean; listedAt: number }[]
}
