/** Tests the client against a hung containerd, which accepts connections and requests but never responds. */
import test, { type ExecutionContext } from "ava";
import { Server, ServerCredentials, status } from "@grpc/grpc-js";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { Containerd, translateContainerdError } from "../../../src/agent/images/containerd.ts";
import { ContentService, WriteAction } from "../../../src/wire/gen/containerd/content.ts";
import { DiffService } from "../../../src/wire/gen/containerd/diff.ts";
import { IntrospectionService } from "../../../src/wire/gen/containerd/introspection.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

/** Starts a fake containerd that stops responding, like a stopped process, once it receives blob data or a layer to unpack. */
async function world(t: ExecutionContext) {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-containerd-"));
  const socket = join(directory, "socket");
  const server = new Server();
  let hangs = false;
  const begun = Promise.withResolvers<void>();
  const hang = (): void => {
    hangs = true;
    begun.resolve();
  };
  server.addService(IntrospectionService, {
    plugins: (_, respond) => void (hangs || respond(null, { plugins: [{ id: "native", exports: {} }] })),
  });
  server.addService(
    { write: ContentService.write },
    {
      write: (call) => {
        call.on("data", ({ action }) => (action === WriteAction.STAT ? call.write({ action, offset: 0 }) : hang()));
        call.on("error", () => {});
      },
    },
  );
  server.addService({ apply: DiffService.apply }, { apply: hang });
  await promisify(server.bindAsync.bind(server))(`unix:${socket}`, ServerCredentials.createInsecure());
  t.teardown(async () => {
    server.forceShutdown();
    await rm(directory, { recursive: true });
  });
  const containerd = await Containerd.connect(socket, AbortSignal.timeout(WAIT_TIMEOUT_MS), 2_000);
  t.teardown(() => containerd[Symbol.dispose]());
  return { containerd, begun: begun.promise };
}

const blob = { mediaType: "", digest: "sha256:x", size: 1 };

test("a write to a hung containerd times out and reports the reason", async (t) => {
  const { containerd, begun } = await world(t);
  const source = async function* () {
    yield Buffer.from("x");
  };
  const error = await t.throwsAsync(containerd.write({ ref: "ref", blob, lease: "lease", needsProof: true }, new AbortController().signal, source));
  await begun;
  t.like(error, { code: status.DEADLINE_EXCEEDED });
  t.like(translateContainerdError(error), { code: "unavailable", message: "containerd does not answer" });
});

test("a long-running call to a hung containerd, such as unpacking a layer, times out", async (t) => {
  const { containerd, begun } = await world(t);
  const error = await t.throwsAsync(containerd.callLongRunning(DiffService.apply, { diff: blob, mounts: [] }));
  await begun;
  t.like(error, { code: status.DEADLINE_EXCEEDED });
});
