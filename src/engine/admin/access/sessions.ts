/** Browser sign-in. A one-time link or a token is exchanged for a session, which ends when that token does. Only hashes are stored. */
import { secret as newSecret } from '../../../lib/ids.ts'
import { iso } from '../../../lib/iso-time.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import { sessionPrefix } from '../../../model/oidc/login.ts'
import type { Claims, Identity } from '../../../model/oidc/match.ts'
import type { Role } from '../../../model/wire/index.ts'
import type { OidcSessionsTable, SessionsTable } from '../../../store/schema/index.ts'
import type { Session, Tx } from '../../../store/store.ts'
import { tokenByHash, tokenById, type TokenRow } from '../../../store/tokens.ts'
import { recordOwnerName } from '../../../store/owner-names.ts'
import type { EngineContext } from '../../context.ts'
import { hashOfToken } from './tokens.ts'

export { sessionPrefix }

const kinds = { link: { prefix: 'lhl_', lastsMs: 60_000 }, session: { prefix: sessionPrefix, lastsMs: 12 * 3_600_000 } }

export interface Issued {
  secret: string
  expiresAt: string
}

const refuse = (message: string): never => {
  throw new LeaseholdError('unauthorized', message)
}

const usable = (token: TokenRow | undefined, now: number): token is TokenRow =>
  token !== undefined && token.revoked_at === null && (token.expires_at ?? Infinity) > now

const issue = async (tx: Tx, kind: SessionsTable['kind'], token: TokenRow, role: Role): Promise<Issued> => {
  const secret = newSecret(kinds[kind].prefix)
  const expires = Math.min(tx.now + kinds[kind].lastsMs, token.expires_at ?? Infinity)
  await tx.db.deleteFrom('sessions').where('expires_at', '<=', tx.now).execute()
  await tx.db
    .insertInto('sessions')
    .values({ hash: hashOfToken(secret), kind, token_id: token.id, role, expires_at: expires })
    .execute()
  return { secret, expiresAt: iso(expires) }
}

/**
 * The read-only link and session of a person are rows of `oidc_sessions` under these keys. A lookup by the plain hash misses them, so
 * neither can approve a login or create a link.
 */
const linkKey = (hash: string): string => `link:${hash}`
const readerKey = (hash: string): string => `reader:${hash}`

const personRow = ({ db }: Session, key: string): Promise<OidcSessionsTable | undefined> =>
  db.selectFrom('oidc_sessions').selectAll().where('hash', '=', key).executeTakeFirst()

/** In place of claims, the row has the hash of the session that made it. */
const issuePersonLink = async ({ db, now }: Tx, person: OidcSessionsTable): Promise<Issued> => {
  const secret = newSecret(kinds.link.prefix)
  const expires = Math.min(now + kinds.link.lastsMs, person.expires_at)
  const row = { hash: linkKey(hashOfToken(secret)), issuer: person.issuer, claims: JSON.stringify(person.hash), expires_at: expires }
  await db.insertInto('oidc_sessions').values(row).execute()
  return { secret, expiresAt: iso(expires) }
}

/** Uses up a person's link. The new session ends when the one that made the link would. Null if there is no such link. */
const redeemPersonLink = async (tx: Tx, hash: string): Promise<Issued | null> => {
  const link = await tx.db.deleteFrom('oidc_sessions').where('hash', '=', linkKey(hash)).returningAll().executeTakeFirst()
  const person = link && link.expires_at > tx.now ? await personRow(tx, JSON.parse(link.claims) as string) : undefined
  if (!person) return null
  const secret = newSecret(sessionPrefix)
  const row = { ...person, hash: readerKey(hashOfToken(secret)) }
  await tx.db.insertInto('oidc_sessions').values(row).execute()
  return { secret, expiresAt: iso(person.expires_at) }
}

/** No session can extend itself: only a single sign-on session can create a link, and only a read-only one. @throws LeaseholdError forbidden */
export const createSignInLink = (context: EngineContext, bearer: string, readOnly: boolean): Promise<Issued> =>
  context.store.write(async (tx) => {
    const person = readOnly ? await personRow(tx, hashOfToken(bearer)) : undefined
    if (person) return issuePersonLink(tx, person)
    const token = await tokenByHash(tx, hashOfToken(bearer))
    if (!usable(token, tx.now)) throw new LeaseholdError('forbidden', 'only an API token can create this sign-in link')
    return issue(tx, 'link', token, readOnly ? 'reader' : token.role)
  })

/** @param secret the code of a sign-in link, which this uses up, or an API token. @throws LeaseholdError unauthorized */
export const startSession = (context: EngineContext, secret: string): Promise<Issued> =>
  context.store.write(async (tx) => {
    const hash = hashOfToken(secret)
    if (!secret.startsWith(kinds.link.prefix)) {
      const token = await tokenByHash(tx, hash)
      if (!usable(token, tx.now)) return refuse('the token is not valid for this coordinator, or was revoked or has expired')
      return issue(tx, 'session', token, token.role)
    }
    const reader = await redeemPersonLink(tx, hash)
    if (reader) return reader
    const link = await tx.db.deleteFrom('sessions').where('hash', '=', hash).where('kind', '=', 'link').returningAll().executeTakeFirst()
    const token = link && link.expires_at > tx.now ? await tokenById(tx, link.token_id) : undefined
    if (!link || !usable(token, tx.now)) return refuse('the sign-in link was already used or has expired; run "leasehold dashboard" again')
    return issue(tx, 'session', token, link.role)
  })

/** The token behind a session, with the session's role and expiry. */
export const tokenOfSession = async (session: Session, hash: string): Promise<TokenRow | undefined> => {
  const row = await session.db.selectFrom('sessions').selectAll().where('hash', '=', hash).where('kind', '=', 'session').executeTakeFirst()
  const token = row && (await tokenById(session, row.token_id))
  return token && { ...token, role: row.role, expires_at: row.expires_at }
}

/** The session of a person who signed in with OIDC. It keeps the claims, so that every request is subject to the current rules. */
export const startOidcSession = (context: EngineContext, issuer: string, claims: Claims, person: Identity): Promise<Issued> =>
  context.store.write(async (tx) => {
    const { db, now } = tx
    await recordOwnerName(tx, person.owner, person.name)
    const secret = newSecret(sessionPrefix)
    const row = { hash: hashOfToken(secret), issuer, claims: JSON.stringify(claims), expires_at: now + kinds.session.lastsMs }
    await db.deleteFrom('oidc_sessions').where('expires_at', '<=', now).execute()
    await db.insertInto('oidc_sessions').values(row).execute()
    return { secret, expiresAt: iso(row.expires_at) }
  })

export const oidcSession = async (
  session: Session,
  hash: string,
): Promise<{ issuer: string; claims: Claims; expiresAt: number; isReadOnly: boolean } | undefined> => {
  const row = (await personRow(session, hash)) ?? (await personRow(session, readerKey(hash)))
  return row && { issuer: row.issuer, claims: JSON.parse(row.claims) as Claims, expiresAt: row.expires_at, isReadOnly: row.hash !== hash }
}

/**
 * Gives a waiting `leasehold login` a copy of the approver's OIDC session. It ends at the same time, so a session cannot extend itself.
 * @param hash of the secret that the command has made
 * @throws LeaseholdError forbidden
 */
export const approveLogin = (context: EngineContext, bearer: string, hash: string): Promise<void> =>
  context.store.write(async ({ db }) => {
    const row = await db.selectFrom('oidc_sessions').selectAll().where('hash', '=', hashOfToken(bearer)).executeTakeFirst()
    if (!row)
      throw new LeaseholdError(
        'forbidden',
        'only a single sign-on session can approve this; sign out, and sign in with your identity provider',
      )
    await db
      .insertInto('oidc_sessions')
      .values({ ...row, hash })
      .onConflict((conflict) => conflict.doNothing())
      .execute()
  })

export const endSession = (context: EngineContext, bearer: string): Promise<void> =>
  context.store.write(async ({ db }) => {
    const hash = hashOfToken(bearer)
    const keys = [hash, readerKey(hash)]
    for (const table of ['sessions', 'oidc_sessions'] as const) await db.deleteFrom(table).where('hash', 'in', keys).execute()
  })
