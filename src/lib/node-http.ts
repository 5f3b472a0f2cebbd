/** An `import` of `node:http` evaluates its lazy `WebSocket` export, which loads all of undici and costs as much as starting Node.js. */
export const http = process.getBuiltinModule('node:http')
