/** The syntax of the ports that `tunnel` and `run` forward. */

export interface PortRequest {
  port: number
  /** 0: any free port. */
  localPort: number
  ifBusy: 'fail' | 'substitute'
}

/** Forwards whatever the command listens on. */
export const autoPorts = 'auto'

/** Also accepts Compose's loopback address and `/tcp`. @returns null unless the text is PORT, LOCAL:PORT or :PORT */
export const parsePort = (text: string): PortRequest | null => {
  const plain = text.replace(/^(127\.0\.0\.1|localhost|\[::1\]):(?=\d*:)/, '').replace(/\/tcp$/, '')
  const [, local, remote = '0'] = /^(?:(\d*):)?(\d+)$/.exec(plain) ?? []
  const port = Number(remote)
  const localPort = Number(local ?? remote)
  if (port === 0 || Math.max(port, localPort) > 65_535) return null
  return { port, localPort, ifBusy: local && localPort > 0 ? 'fail' : 'substitute' }
}

export const invalidPort = (text: string): string => {
  const limits = /[./[]|\d-\d/.test(text) ? ' (only single TCP ports are forwarded, and only to localhost)' : ''
  return `${JSON.stringify(text)} is not a port from 1 to 65535${limits}: use PORT, LOCAL:PORT or :PORT`
}
