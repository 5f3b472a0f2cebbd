/** Why something is a candidate for pruning. The dashboard imports this, so it must not need Node.js. */

export const pruneRules = ['departed', 'moved', 'orphaned', 'undeclared'] as const
/** `undeclared` is about objects; the others are about a whole release. */
export type PruneRule = (typeof pruneRules)[number]

export const ruleTexts: Readonly<Record<PruneRule, string>> = {
  departed: 'its application left the app set',
  moved: 'its application moved to another Swarm',
  orphaned: 'its application no longer declares this release',
  undeclared: 'the release no longer declares these objects',
}
