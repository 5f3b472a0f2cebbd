/** Explains a listed resource and the facts behind its verdict, from a finding's evidence or a fresh read. */
import type { ExplanationNode } from '../../model/explain/index.ts'
import type { MemberSnapshot } from '../../model/findings/evidence.ts'
import type { AttemptRow } from '../../store/attempts.ts'
import { node } from './types.ts'

/** Attempts whose tokens may be named. */
export type Tokens = readonly Pick<AttemptRow, 'id' | 'number' | 'token'>[]

const attemptOf = (token: string, attempts: Tokens): string => {
  const known = attempts.find((attempt) => attempt.token === token)
  return known ? `attempt ${known.number} (${known.id})` : 'an unknown attempt'
}

const fixedText = (token: string | null, attempts: Tokens): string =>
  token === null ? 'No immutable attribute identifies a create attempt' : `Immutable attribute: the token of ${attemptOf(token, attempts)}`

const tagText = ({ installation, attempt }: NonNullable<MemberSnapshot['tags']>, attempts: Tokens): string =>
  `Tags (can be copied) name ${installation === null ? 'no installation' : `installation ${installation}`} and ${attempt === null ? 'no attempt' : `the token of ${attemptOf(attempt, attempts)}`}`

/** @param seenAt the start of the listing that showed the resource */
const memberNode = (one: MemberSnapshot, seenAt: number, attempts: Tokens): ExplanationNode => {
  const { createdAt, fixedAttemptToken: token, tags, attachedTo } = one
  const factNode = (fact: string): ExplanationNode => node('listing', seenAt, fact)
  return node('listing', seenAt, `${one.kind} ${one.nativeId}${one.state === undefined ? '' : ` is ${one.state}`}`, [
    createdAt === undefined || createdAt === null
      ? createdAt === null
        ? factNode('The provider reports no creation time')
        : null
      : node('listing', createdAt, 'Created, according to the provider'),
    token === undefined ? null : factNode(fixedText(token, attempts)),
    tags === undefined ? null : factNode(tagText(tags, attempts)),
    attachedTo === undefined ? null : factNode(attachedTo.length === 0 ? 'No attachments' : `Attached to ${attachedTo.join(', ')}`),
  ])
}

/** Adds the members under the tree's first listing fact, which names them. */
export const withMembers = (tree: ExplanationNode, members: readonly MemberSnapshot[], attempts: Tokens): ExplanationNode => {
  const at = tree.children.findIndex((child) => child.source === 'listing')
  const listed = tree.children[at]
  if (!listed || members.length === 0) return tree
  const nodes = members.map((one) => memberNode(one, listed.at ?? tree.at ?? 0, attempts))
  // For a single member, the parent fact already gives the name and state.
  const shown = nodes.length === 1 ? (nodes[0]?.children ?? []) : nodes
  return { ...tree, children: tree.children.with(at, { ...listed, children: [...listed.children, ...shown] }) }
}
