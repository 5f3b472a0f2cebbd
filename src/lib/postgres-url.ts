/** PostgreSQL connection URLs. */

/** Also reads `postgres://user@/db?host=/socket`: a URL cannot have a user without a host, and the `host` parameter overrides this one. */
export const parsePostgresUrl = (text: string): URL | null => {
  const whole = URL.canParse(text) || !/[?&]host=/.test(text) ? text : text.replace('@/', '@localhost/')
  const url = URL.canParse(whole) ? new URL(whole) : null
  return url?.protocol === 'postgres:' || url?.protocol === 'postgresql:' ? url : null
}
