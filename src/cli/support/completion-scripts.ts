/**
 * Completion scripts. Each one walks the words before the cursor to find the current command and any option that awaits its value,
 * then offers the candidates for that position. Without candidates, and after `--`, the shell completes file names.
 */
export interface Grammar {
  /** Such as `leasehold hold add`. */
  commands: string[]
  /** Options that take a value, such as `leasehold hold add --reason`. */
  valueOptions: string[]
  /** Words and their descriptions, by command or value option. */
  candidates: Map<string, Map<string, string>>
  /** The kind of name that the program is asked for, by command or value option. */
  names: Map<string, string>
}

const quoted = (text: string): string => `'${text.replaceAll("'", `'\\''`)}'`

const cases = ({ candidates }: Grammar, line: (position: string, words: [string, string][]) => string): string =>
  [...candidates].map(([position, words]) => `    ${line(quoted(position), [...words])}`).join('\n')

const nameCases = ({ names }: Grammar, shell: string, line: (position: string, command: string) => string): string =>
  [...names]
    .map(([position, kind]) => `    ${line(quoted(position), `leasehold completion ${shell} --names ${kind} 2> /dev/null`)}`)
    .join('\n')

/** The same in bash and zsh. */
const walk = ({ commands, valueOptions }: Grammar, typed: string): string => `  local at=leasehold option= word
  for word in ${typed}; do
    if [[ -n $option ]]; then option=; continue; fi
    if [[ $word == -- ]]; then at=; break; fi
    case "$at $word" in
      ${commands.map(quoted).join('|')}) at="$at $word" ;;
      ${valueOptions.map(quoted).join('|')}) option=" $word" ;;
    esac
  done`

const bash = (grammar: Grammar): string => `_leasehold() {
${walk(grammar, '"${COMP_WORDS[@]:1:COMP_CWORD-1}"')}
  local offers=
  case "$at$option" in
${cases(grammar, (position, words) => `${position}) offers=${quoted(words.map(([word]) => word).join(' '))} ;;`)}
  esac
  [[ \${COMP_WORDS[COMP_CWORD]} == -* ]] || case "$at$option" in
${nameCases(grammar, 'bash', (position, command) => `${position}) offers="$offers $(${command})" ;;`)}
  esac
  COMPREPLY=($(compgen -W "$offers" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _leasehold leasehold
`

const zsh = (grammar: Grammar): string => `#compdef leasehold
_leasehold() {
${walk(grammar, '"${(@)words[2,CURRENT-1]}"')}
  local -a offers
  case "$at$option" in
${cases(grammar, (position, words) => `${position}) offers=(${words.map(([word, text]) => quoted(text === '' ? word : `${word}:${text}`)).join(' ')}) ;;`)}
  esac
  [[ $words[CURRENT] == -* ]] || case "$at$option" in
${nameCases(grammar, 'zsh', (position, command) => `${position}) offers+=($(${command})) ;;`)}
  esac
  _describe leasehold offers || _files
}
if [[ $funcstack[1] == _leasehold ]]; then _leasehold; else compdef _leasehold leasehold; fi
`

const fish = (grammar: Grammar): string => `function __leasehold
  set -l at leasehold
  set -l option ''
  for word in (commandline -opc)[2..]
    if test -n "$option"
      set option ''
    else if test "$word" = --
      set at ''
      break
    else if contains -- "$at $word" ${grammar.commands.map(quoted).join(' ')}
      set at "$at $word"
    else if contains -- "$at $word" ${grammar.valueOptions.map(quoted).join(' ')}
      set option " $word"
    end
  end
  switch "$at$option"
${nameCases(grammar, 'fish', (position, command) => `case ${position}; command -q leasehold; and ${command}; and test -n "$option"; and return`)}
  end
  switch "$at$option"
${cases(grammar, (position, words) => `case ${position}; printf '%s\\t%s\\n' ${words.flat().map(quoted).join(' ')}`)}
    case '*'; __fish_complete_path (commandline -ct)
  end
end
complete -c leasehold -f -a '(__leasehold)'
`

export const completionScripts: Readonly<Record<'bash' | 'zsh' | 'fish', (grammar: Grammar) => string>> = { bash, zsh, fish }
