/**
 * The web server of application.test.ts, which runs in a container. POST stores the request's id in Redis, and GET lists the ids.
 * It hides no fault: it looks up the database for every request, repeats nothing, and exits immediately on SIGTERM.
 */
import { createServer, type IncomingMessage } from "node:http";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";

/** With this duration, every instance nearly always has an open request. */
const WORK_MS = 500;

function query(command: string): Promise<string> {
  const socket = connect(6379, "db");
  socket.write(`${command}\r\nQUIT\r\n`);
  return text(socket);
}

async function respond({ method, url, headers }: IncomingMessage): Promise<unknown> {
  if (url === "/health") return {};
  if (method === "GET") return (await query("LRANGE orders 0 -1")).match(/^\d+/gm) ?? [];
  await Promise.all([query(`RPUSH orders ${String(headers["x-request-id"])}`), delay(WORK_MS)]);
  return { version: process.env["VERSION"], task: process.env["MESOS_TASK_ID"] };
}

process.on("SIGTERM", () => process.exit());
createServer((request, response) => {
  respond(request).then(
    (body) => response.end(JSON.stringify(body)),
    (error: unknown) => response.writeHead(500).end(String(error)),
  );
}).listen(8000, "0.0.0.0");
