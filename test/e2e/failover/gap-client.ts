/** A client that calls the leader again and again, for `IsolatedHost.load`. */
import { setTimeout as delay } from "node:timers/promises";
import { OperatorClient } from "../../../src/sdk/index.ts";

const calls = [];
let operator;

/** The calls end with the host. */
export function start(masters, identity) {
  operator = new OperatorClient({ masters, identity, timeoutMs: 2_000 });
  void (async () => {
    for (;;) {
      const sentAt = Date.now();
      const isServed = await operator.status().then(
        () => true,
        () => false,
      );
      calls.push({ sentAt, endedAt: Date.now(), isServed });
      await delay(50);
    }
  })();
}

export const callsSince = (time, isServed) => calls.filter((call) => call.sentAt >= time && call.isServed === isServed);

export const history = () => operator.leaderHistory({ limit: 100 });
