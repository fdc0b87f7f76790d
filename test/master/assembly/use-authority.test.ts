/** Despite leader failures and store outages, the cluster has exactly one CA, and no certificate is issued by any other. */
import test from "ava";
import { setTimeout as delay } from "node:timers/promises";
import { useAuthority } from "../../../src/master/assembly/use-authority.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { makeRequest } from "../../../src/security/certificates.ts";
import { ClusterAuthority } from "../../../src/security/cluster-authority.ts";
import { ChangeAuthorityRequest_Change as Change } from "../../../src/wire/gen/mesarch/v1/identity.ts";
import { type Authorities, MetaRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { Masters } from "../../master/masters.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";

const ADMIN = { kind: "admin", principal: "ann" } as const;
/** Polling leaves the CPU to the threads that generate keys. */
const POLL_INTERVAL_MS = 5;

/** Masters that issue certificates. Issuing takes real time, during which their simulated clock stops unless the test advances it. */
class Issuers extends Masters {
  readonly authorities = new Map<string, ClusterAuthority>();
  /** Every CA certificate that any master has had. */
  readonly shown = new Set<string>();

  /** Starts the CA on each of these masters, in order. */
  issue(...names: readonly string[]): void {
    for (const name of names) {
      const { log } = new TelemetryRecorder();
      const authority = new ClusterAuthority({ keyFile: "a key file", master: name, hosts: [], policy: {}, clock: systemClock, log });
      this.authorities.set(name, authority);
      useAuthority(authority, this.node(name).master);
      authority.check();
    }
  }

  /** The authorities in the store. */
  get kept(): Authorities | undefined {
    return MetaRecord.decode(this.server.get("meta")!.value).authorities;
  }

  /** Calls back when this master is about to write an authority. */
  onWrite(name: string, act: () => void): void {
    const { store } = this.node(name);
    const commit = store.commit.bind(store);
    store.commit = (batch, ...rest) => {
      if (batch.writes.some(({ key }) => key === "meta")) act();
      return commit(batch, ...rest);
    };
  }

  /** Advances simulated time until the condition holds. */
  async until(condition: () => boolean): Promise<void> {
    while (!condition()) {
      await delay(POLL_INTERVAL_MS);
      await this.run(10);
      for (const authority of this.authorities.values()) this.shown.add(authority.material()?.ca ?? "none");
    }
  }

  /** Waits for the promise without advancing simulated time. */
  async answer<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    void promise.finally(() => (isSettled = true)).catch(() => {});
    while (!isSettled) {
      await this.calm();
      await delay(POLL_INTERVAL_MS);
    }
    return promise;
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    for (const authority of this.authorities.values()) authority[Symbol.dispose]();
    await super[Symbol.asyncDispose]();
  }
}

for (const [what, link] of [
  ["before the store commits it", "hung"],
  ["before the commit is acknowledged", "deaf"],
] as const) {
  test(`all masters agree on one CA if the leader hangs while writing the first CA, ${what}`, async (t) => {
    await using masters = new Issuers();
    await masters.start(["m1", "m2", "m3"]);
    let isHanging = false;
    masters.onWrite("m1", () => {
      if (!isHanging) masters.freeze("m1");
      masters.node("m1").store.link = link;
      isHanging = true;
    });
    masters.issue("m1", "m2", "m3");
    await masters.until(() => isHanging);
    await masters.until(() => ["m2", "m3"].every((name) => masters.authorities.get(name)!.material() !== undefined));
    t.is(masters.authorities.get("m1")!.material(), undefined);
    masters.thaw("m1");
    await masters.until(() => masters.authorities.get("m1")!.material() !== undefined);
    t.is(masters.shown.size, 2, 'only "none" and one CA were observed');
    t.is(masters.kept!.issuers.length, 1);
  });
}

test("no certificate is issued by a CA that is not in the store yet", async (t) => {
  await using masters = new Issuers();
  await masters.start(["m1"]);
  masters.issue("m1");
  const authority = masters.authorities.get("m1")!;
  await masters.until(() => authority.material() !== undefined);
  const { ca } = authority.material()!;
  const sent = new Promise<void>((resolve) => masters.onWrite("m1", resolve));
  masters.node("m1").store.link = "hung";
  const replaced = authority.change(ADMIN, Change.CHANGE_REPLACE);
  await masters.answer(sent);
  authority.check();
  const { request } = await makeRequest();
  const { authorities } = await masters.answer(authority.enroll(ADMIN, request, ""));
  t.is(authorities, ca);
  masters.node("m1").store.link = "up";
  await masters.answer(replaced);
  t.not(authority.material()!.ca, ca);
});
