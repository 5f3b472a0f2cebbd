/** The API client, as commands use it. */
export { ApiError, ClientError, isTransient, NoAnswer } from '../../client/errors.ts'
export { createClient, patiently, segment, type Answer, type CallOptions, type Client, type Method } from '../../client/index.ts'
