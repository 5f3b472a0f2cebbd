/** The reference for heartbeats: `node:http` that reads the request and returns a fixed body of the given size. Prints its port. */
import { createServer } from 'node:http'

const body = Buffer.alloc(Number(process.argv[2]), 'x')
const server = createServer((request, response) => {
  request.resume().on('end', () => response.writeHead(200, { 'content-type': 'application/json', 'content-length': body.length }).end(body))
}).listen(0, '127.0.0.1', () => process.stdout.write(`${server.address().port}\n`))
