/** The lint rule `leasehold/one-step`: no comma operators, and no assignments inside expressions. */
import { readFileSync } from 'node:fs'
import { join, relative } from 'node:path'

/** Files that are older than the rule. Remove a file from the list when it complies; never add one. */
const exempt = new Set(readFileSync(join(import.meta.dirname, 'exempt.txt'), 'utf8').split('\n'))

const isStatement = (node) =>
  node.parent.type === 'ExpressionStatement' || (node.parent.type === 'ForStatement' && node.parent.test !== node)

const create = (context) => {
  if (exempt.has(relative(context.cwd, context.filename))) return {}
  return {
    SequenceExpression(node) {
      context.report({ node, message: 'Write each step of this comma expression as a statement.' })
    },
    AssignmentExpression(node) {
      if (!isStatement(node)) context.report({ node, message: 'Write this assignment as a statement.' })
    },
  }
}

export default { meta: { name: 'leasehold' }, rules: { 'one-step': { create } } }
