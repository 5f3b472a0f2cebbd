/** The files of a scheduled cleanup for systemd and launchd, and the commands that enable and remove them. */
import { join } from 'node:path'
import { shellWord } from '../../lib/shell-variables.ts'

export interface Job {
  /** Differs between data folders, so that each can have a timer. */
  name: string
  /** Where its files are written. */
  folder: string
  command: readonly string[]
  environment: Readonly<Record<string, string>>
}

export interface Schedule {
  /** The content by path. */
  files: Record<string, string>
  enable: string[]
  log: string
  remove: string[]
}

export const intervalMinutes = 15

/** systemd reads C escapes within quotes, and expands `%` everywhere. */
const unitWord = (text: string): string => `"${text.replaceAll(/["\\]/g, '\\$&').replaceAll('\n', '\\n').replaceAll('%', '%%')}"`

export const systemdSchedule = ({ name, folder, command, environment }: Job): Schedule => {
  const [service, timer] = [join(folder, `${name}.service`), join(folder, `${name}.timer`)]
  const variables = Object.entries(environment).map(([key, value]) => `Environment=${unitWord(`${key}=${value}`)}`)
  // Only a command line also expands `$`.
  const words = command.map((word) => unitWord(word).replaceAll('$', '$$$$'))
  return {
    files: {
      [service]: `[Unit]
Description=Delete Leasehold's overdue direct boxes

[Service]
Type=oneshot
WorkingDirectory=/
${variables.join('\n')}
ExecStart=${words.join(' ')}
# A run that hangs would block all later ones.
TimeoutStartSec=1h
`,
      [timer]: `[Unit]
Description=Delete Leasehold's overdue direct boxes every ${intervalMinutes} minutes

[Timer]
OnActiveSec=0
OnCalendar=*:0/${intervalMinutes}

[Install]
WantedBy=timers.target
`,
    },
    // Without lingering, a user's timers stop at logout.
    enable: ['loginctl enable-linger', `systemctl --user link ${shellWord(service)}`, `systemctl --user enable --now ${shellWord(timer)}`],
    log: `journalctl --user --unit ${name}.service`,
    remove: [`systemctl --user stop ${name}.timer`, `systemctl --user disable ${name}.timer ${name}.service`, `rm -r ${shellWord(folder)}`],
  }
}

const xmlText = (text: string): string => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;')
const xmlString = (text: string): string => `<string>${xmlText(text)}</string>`

export const launchdSchedule = ({ name, folder, command, environment }: Job): Schedule => {
  const [agent, log] = [join(folder, `${name}.plist`), join(folder, 'cleanup.log')]
  const installed = `~/Library/LaunchAgents/${name}.plist`
  const unload = `launchctl bootout gui/$(id -u)/${name}`
  const variables = Object.entries(environment).map(([key, value]) => `<key>${key}</key>${xmlString(value)}`)
  return {
    files: {
      [agent]: `<?xml version="1.0" encoding="UTF-8"?>
<!DOCTYPE plist PUBLIC "-//Apple//DTD PLIST 1.0//EN" "http://www.apple.com/DTDs/PropertyList-1.0.dtd">
<plist version="1.0">
<dict>
  <key>Label</key>${xmlString(name)}
  <key>ProgramArguments</key>
  <array>
    ${command.map(xmlString).join('\n    ')}
  </array>
  <key>EnvironmentVariables</key>
  <dict>
    ${variables.join('\n    ')}
  </dict>
  <key>WorkingDirectory</key><string>/</string>
  <key>RunAtLoad</key><true/>
  <key>StartInterval</key><integer>${intervalMinutes * 60}</integer>
  <key>StandardOutPath</key>${xmlString(log)}
  <key>StandardErrorPath</key>${xmlString(log)}
</dict>
</plist>
`,
    },
    enable: [
      'mkdir -p ~/Library/LaunchAgents',
      `cp ${shellWord(agent)} ${installed}`,
      `${unload} 2>/dev/null || true`,
      `launchctl bootstrap gui/$(id -u) ${installed}`,
    ],
    log: `cat ${shellWord(log)}`,
    remove: [unload, `rm -r ${installed} ${shellWord(folder)}`],
  }
}
