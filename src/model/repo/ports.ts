/** The syntax of the ports that `tunnel` and `run` forward. */

export interface PortRequest {
  port: number
  /** 0: any free port. */
  localPort: number
  ifBusy: 'fail' | 'substitute'
}

/** Forwards whatever the command listens on. */
export const autoPorts = 'auto'

/** @returns null unless the text is PORT, LOCAL:PORT or :PORT */
export const parsePort = (text: string): PortRequest | null => {
  const [, local, remote = '0'] = /^(?:(\d*):)?(\d+)$/.exec(text) ?? []
  const port = Number(remote)
  const localPort = Number(local ?? remote)
  if (port === 0 || Math.max(port, localPort) > 65_535) return null
  return { port, localPort, ifBusy: local && localPort > 0 ? 'fail' : 'substitute' }
}

export const invalidPort = (text: string): string => `${JSON.stringify(text)} is not a port from 1 to 65535: use PORT, LOCAL:PORT or :PORT`
