/** Adjusts Kysely's SQLite dialect for `node:sqlite`. */
import { ColumnNode, ReferenceNode, SqliteAdapter, SqliteQueryCompiler, ValueNode, type BinaryOperationNode } from 'kysely'

/** Statements are synchronous, so none needs to queue for the connection. Kysely's queue would wake all waiters after each statement. */
export class UnqueuedAdapter extends SqliteAdapter {
  override get supportsMultipleConnections(): boolean {
    return true
  }
}

/**
 * Inlines state values as literals. Partial indexes are by state, and SQLite recompiles a statement for every call if a parameter decides
 * which index applies.
 */
export class StateCompiler extends SqliteQueryCompiler {
  protected override visitBinaryOperation(node: BinaryOperationNode): void {
    const { leftOperand: left, rightOperand: right } = node
    const ofState = ReferenceNode.is(left) && ColumnNode.is(left.column) && left.column.column.name === 'state'
    const word = ofState && ValueNode.is(right) && typeof right.value === 'string' && /^[a-z-]+$/.test(right.value) ? right.value : null
    super.visitBinaryOperation(word === null ? node : { ...node, rightOperand: ValueNode.createImmediate(word) })
  }
}
