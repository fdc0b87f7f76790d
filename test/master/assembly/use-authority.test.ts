/** The cluster's authority while its leader dies or the store is away: there is one, and nobody has a certificate of another. */
import test from "ava";
import { setTimeout as delay } from "node:timers/promises";
import { useAuthority } from "../../../src/master/assembly/use-authority.ts";
import { systemClock } from "../../../src/async/clock.ts";
import { makeRequest } from "../../../src/identity/certificates.ts";
import { ClusterAuthority } from "../../../src/identity/cluster-authority.ts";
import { ChangeAuthorityRequest_Change as Change } from "../../../src/wire/gen/mesarch/v1/identity.ts";
import { type Authorities, MetaRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { Masters } from "../../master/masters.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";

const ADMIN = { kind: "admin", principal: "ann" } as const;
/** Between two looks: keys are made in other threads meanwhile, which need the processor. */
const LOOK_MS = 5;

/** Masters that give out certificates; making one takes time in which theirs stands still unless it is let pass. */
class Issuers extends Masters {
  readonly authorities = new Map<string, ClusterAuthority>();
  /** All authorities of which a master ever had a certificate. */
  readonly shown = new Set<string>();

  /** Each begins to give out certificates, in this order. */
  issue(...names: readonly string[]): void {
    for (const name of names) {
      const { log } = new TelemetryRecorder();
      const authority = new ClusterAuthority({ keyFile: "a key file", master: name, hosts: [], policy: {}, clock: systemClock, log });
      this.authorities.set(name, authority);
      useAuthority(authority, this.node(name).master);
      authority.look();
    }
  }

  /** As the store has it. */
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

  /** Lets time pass until it is so. */
  async until(isSo: () => boolean): Promise<void> {
    while (!isSo()) {
      await delay(LOOK_MS);
      await this.run(10);
      for (const authority of this.authorities.values()) this.shown.add(authority.material()?.ca ?? "none");
    }
  }

  /** Without letting time pass. */
  async answer<T>(promise: Promise<T>): Promise<T> {
    let isOver = false;
    void promise.finally(() => (isOver = true)).catch(() => {});
    while (!isOver) {
      await this.calm();
      await delay(LOOK_MS);
    }
    return promise;
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    for (const authority of this.authorities.values()) authority[Symbol.dispose]();
    await super[Symbol.asyncDispose]();
  }
}

for (const [what, link] of [
  ["before the store has it", "hung"],
  ["before it hears that the store has it", "deaf"],
] as const) {
  test(`a leader hangs as it writes the first authority, ${what}: the next one and all others come to the same`, async (t) => {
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
    t.is(masters.shown.size, 2, "none, and one");
    t.is(masters.kept!.issuers.length, 1);
  });
}

test("nobody gets a certificate of an authority that the store does not have yet", async (t) => {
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
  authority.look();
  const { request } = await makeRequest();
  const { authorities } = await masters.answer(authority.enroll(ADMIN, request, ""));
  t.is(authorities, ca);
  masters.node("m1").store.link = "up";
  await masters.answer(replaced);
  t.not(authority.material()!.ca, ca);
});
