import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";

/**
 * The baseline of `bench -- dashboard`: writes its input to every client, and answers each message with its processor time. `/page` is one
 * sentence without script, style or font.
 */
const clients: ServerResponse[] = [];
const server = createServer((request, response) => {
  if (request.url === "/page")
    return void response.writeHead(200, { "content-type": "text/html" }).end("<h1 elementtiming=a>All well.</h1>");
  response.writeHead(200, { "content-type": "text/event-stream" }).flushHeaders();
  clients.push(response);
});
server.listen(0, "127.0.0.1", () => process.stdout.write(`http://127.0.0.1:${(server.address() as AddressInfo).port}\n`));
process.stdin.on("data", (bytes) => {
  for (const client of clients) client.write(bytes);
});
process.on("message", () => process.send?.({ cpu: process.cpuUsage() }));
