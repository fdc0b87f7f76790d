import { once } from "node:events";
import { createServer, type AddressInfo } from "node:net";
import test from "ava";
import { failureReplies } from "../../src/core/master/failure-replies.ts";
import { subscriptionError } from "../../src/sdk/errors.ts";
import { OperatorClient } from "../../src/sdk/index.ts";

test("an ERROR event that only mentions a removal or a failover is a refusal", (t) => {
  const [failure] = failureReplies({ kind: "subscribe", subscription: 1 } as never) as unknown as [{ event: { error: { message: string } } }];
  for (const message of [failure.event.error.message, "role 'removed jobs' contains white space", "the master failed over this call"]) {
    t.like(subscriptionError(message), { name: "MesarchError", code: "refused", message: `the master refused the subscription: ${message}` });
  }
});

test("an address where no master is says so in words of ours", async (t) => {
  const web = createServer((socket) => socket.on("error", () => {}).end("HTTP/1.1 400 Bad Request\r\n\r\n")).listen(0, "127.0.0.1");
  await once(web, "listening");
  t.teardown(() => web.close());
  const masters = `127.0.0.1:${(web.address() as AddressInfo).port}`;
  using operator = new OperatorClient({ masters, timeoutMs: 2_000 });
  await t.throwsAsync(operator.status(), {
    code: "no_leader",
    message: new RegExp(`${masters} uses another protocol \\(is this a gRPC port\\?\\)$`),
  });
});
