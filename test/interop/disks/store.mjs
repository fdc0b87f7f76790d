// A database in the volume "data". A POST stores its request id, and answers 200 once that is durable. A GET lists the intact records.
import { closeSync, fsyncSync, openSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";

const recordOf = (id) => `${id}\n`.repeat(2_000);

function store(id) {
  writeFileSync(`data/${id}.record`, recordOf(id), { flush: true });
  const directory = openSync("data", "r");
  try {
    fsyncSync(directory);
  } finally {
    closeSync(directory);
  }
  return "stored";
}

function list() {
  const ids = readdirSync("data").flatMap((name) => /^(\d+)\.record$/.exec(name)?.[1] ?? []);
  return JSON.stringify(ids.filter((id) => readFileSync(`data/${id}.record`, "utf8") === recordOf(id)));
}

// The client closes idle connections, so that no request meets a closing one.
createServer({ keepAliveTimeout: 0 }, (request, response) => {
  try {
    response.end(request.method === "POST" ? store(request.headers["x-request-id"]) : list());
  } catch (error) {
    response.writeHead(500).end(error.message);
  }
}).listen(process.env.PORT0);
