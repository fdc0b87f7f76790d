// POST places an order, and GET lists the latest ones. It calls psql in order to need no packages; a real application would use a driver.
import { execFile } from "node:child_process";
import { createServer } from "node:http";

const PLACE = "insert into orders default values returning to_json(orders)";
const LIST = "select coalesce(json_agg(latest), '[]') from (select * from orders order by id desc limit 20) latest";

const server = createServer((request, response) => {
  if (request.url === "/health") return void response.end("ok\n");
  execFile("/app/sql", ["-c", request.method === "POST" ? PLACE : LIST], (error, stdout) => {
    if (error) console.error(error.message);
    response.writeHead(error ? 500 : 200, { "content-type": "application/json" });
    response.end(error ? '{"error": "the query failed"}\n' : stdout);
  });
});

// A proxy could otherwise send a request on a connection just as the server closes it.
server.keepAliveTimeout = 0;
server.listen(8080);
process.on("SIGTERM", () => server.close());
