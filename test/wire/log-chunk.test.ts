import test from "ava";
import { LogChunk } from "../../src/wire/gen/mesarch/v1/agent_operator.ts";
import { encodeLogChunk } from "../../src/wire/log-chunk.ts";

test("a chunk of a log has the same bytes as from the generated encoder", (t) => {
  for (const size of [1, 128, 65_536]) {
    const chunk = { data: Buffer.alloc(size, "log"), offset: 2 ** 40, rotated: true, times: { spans: [{ end: 5, earliestMs: 1, latestMs: 2 }] } };
    t.true(encodeLogChunk(chunk).equals(LogChunk.encode(chunk).finish()));
  }
});
