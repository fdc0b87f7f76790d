/** The requests with which `mesarch cron apply --dry-run` compares a file with the jobs. */
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import test from "ava";
import { previewJobs } from "../../src/cli/cron/preview.ts";
import { accessReader } from "../../src/frameworks/cron/services-client.ts";
import { memoryIo } from "../support/fakes/memory-io.ts";

/** A framework that refuses the jobs whose names begin with "wrong". */
async function serve(t) {
  const counts = { connections: 0 };
  const respond = async (request, response): Promise<void> => {
    if (request.method === "GET") return void response.end("[]");
    const { name = "" } = await json(request);
    response.writeHead(name.startsWith("wrong") ? 400 : 200).end(JSON.stringify({ name, action: "unchanged", differences: [], warnings: [] }));
  };
  const server = createServer((request, response) => void respond(request, response)).on("connection", () => (counts.connections += 1));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => server.close().closeAllConnections());
  const operator = { findFramework: async () => ({ url: `http://127.0.0.1:${server.address().port}`, principal: "" }) };
  const io = memoryIo();
  const client = { operator, io, config: { timeout: 60_000, output: "table" }, note: () => {} };
  const preview = (names: string[]) =>
    previewJobs(
      client,
      names.map((name) => ({ spec: { name } })),
      {},
    );
  return { counts, operator, io, preview };
}

test("many jobs are compared over a few connections, and listed in the file's order", async (t) => {
  const { counts, io, preview } = await serve(t);
  const names = Array.from({ length: 42 }, (_, index) => `job${index}`);
  t.false(await preview(names));
  t.is(io.out(), names.map((name) => `job ${name}: unchanged\n`).join(""));
  t.true(counts.connections <= 9, `${counts.connections} connections`);
});

test("the first job that is refused is reported", async (t) => {
  const { preview } = await serve(t);
  await t.throwsAsync(preview(["right", "wrong1", "wrong2"]), { message: /^job wrong1: / });
});

test("cron keeps its connection for the lookups of many jobs", async (t) => {
  const { counts, operator } = await serve(t);
  const readAccess = accessReader(operator, undefined);
  for (let count = 0; count < 10; count++) t.like(await readAccess({ owner: "", secrets: [] }), { action: "unchanged" });
  t.true(counts.connections <= 2, `${counts.connections} connections`);
});
