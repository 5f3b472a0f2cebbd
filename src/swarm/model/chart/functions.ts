/** The names that a template may call: Go's own, and those of Sprig 3.3 that reach nothing outside the chart and always give the same result. */

const words = (text: string): string[] => text.trim().split(/\s+/)

export const allowedNames: ReadonlySet<string> = new Set(
  words(`
    block break continue define else end false if nil range template true with
    and call eq ge gt html index js le len lt ne not or print printf println slice urlquery

    abbrev abbrevboth add add1 add1f addf adler32sum all any append atoi b32dec b32enc b64dec b64enc base biggest buildCustomCert
    camelcase cat ceil chunk clean coalesce compact concat contains dateModify date_modify decryptAES deepCopy deepEqual default
    derivePassword dict dig dir div divf duration empty ext fail first float64 floor fromJson get has hasKey hasPrefix hasSuffix hello
    indent initial initials int int64 isAbs join kebabcase keys kindIs kindOf last list lower max maxf merge mergeOverwrite min minf
    mod mul mulf nindent nospace omit osBase osClean osDir osExt osIsAbs pick pluck plural prepend push quote regexFind regexFindAll
    regexMatch regexQuoteMeta regexReplaceAll regexReplaceAllLiteral regexSplit repeat replace rest reverse round semver semverCompare
    seq set sha1sum sha256sum sha512sum snakecase sortAlpha split splitList splitn squote sub subf substr swapcase ternary title
    toDate toDecimal toJson toPrettyJson toRawJson toString toStrings toYaml trim trimAll trimPrefix trimSuffix trimall trunc tuple
    typeIs typeIsLike typeOf uniq unixEpoch unset until untilStep untitle upper urlJoin urlParse without wrap wrapWith

    mustAppend mustChunk mustCompact mustDateModify mustDeepCopy mustFirst mustFromJson mustHas mustInitial mustLast mustMerge
    mustMergeOverwrite mustPrepend mustPush mustRegexFind mustRegexFindAll mustRegexMatch mustRegexReplaceAll
    mustRegexReplaceAllLiteral mustRegexSplit mustRest mustReverse mustSlice mustToDate mustToJson mustToPrettyJson mustToRawJson
    mustUniq mustWithout must_date_modify`),
)

/** These depend on chance, the time or the order of a map, so every rendering would redeploy the release. */
export const unstableName =
  /^(?:(?:rand|gen)[A-Z].*|htmlDate.*|shuffle|uuidv4|bcrypt|htpasswd|encryptAES|now|ago|date|dateInZone|date_in_zone|durationRound|values)$/

/** Helm's `toYaml` indents lists differently from swarmcli's, and its `fromJson` rejects arrays. */
export const helmNames: ReadonlyMap<string, string> = new Map([
  ['toYaml', 'toYamlPretty'],
  ['fromJson', 'mustFromJson'],
])
