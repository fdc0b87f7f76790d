/** Masters on loopback, and somebody who reaches their peers' service and knows all that they show of themselves (2.19). */
import { Client, type ClientDuplexStream, credentials } from "@grpc/grpc-js";
import test from "ava";
import { seededRandom } from "../../src/util/base/random.ts";
import { openMasterDoors } from "../../src/api/grpc/master-doors.ts";
import { GrpcPeerLinks } from "../../src/api/grpc/peer-links.ts";
import { Master } from "../../src/master/master.ts";
import { defaultMasterOptions } from "../../src/master/options.ts";
import { TelemetryRecorder } from "../../src/telemetry/recorder.ts";
import { PeerHeartbeat, PeerServiceService } from "../../src/wire/gen/mesarch/v1/peers.ts";
import { decodeCandidate } from "../../src/master/registry-codec.ts";
import { MemoryStore } from "../../chaos/twins/memory-store.ts";
import { MemoryStoreServer } from "../../chaos/twins/memory-store-server.ts";
import { eventually } from "../support/time/eventually.ts";
import { systemClock } from "../../src/util/async/clock.ts";

class Trio implements AsyncDisposable {
  readonly server = new MemoryStoreServer();
  readonly masters: { master: Master; address: string; telemetry: TelemetryRecorder }[] = [];
  /** A stall of the shared process must not look like the failure of a master. */
  readonly #patience = { suspicion: { ...defaultMasterOptions.suspicion, silenceMs: 60_000 }, leaseTtlSeconds: 180 };
  readonly #ends: (() => unknown)[] = [];

  static async start(): Promise<Trio> {
    const trio = new Trio();
    for (const name of ["m1", "m2", "m3"]) await trio.#add(name);
    await eventually("every standby knows the leader", () => trio.views.every(({ leader }) => leader === "m1"));
    return trio;
  }

  get views() {
    return this.masters.map(({ master }) => master.views.view);
  }

  async #add(name: string): Promise<void> {
    const peers = new GrpcPeerLinks(systemClock);
    const telemetry = new TelemetryRecorder();
    let master: Master | undefined;
    const door = await openMasterDoors({ listen: "127.0.0.1:0", peers, log: telemetry.log, doors: () => master });
    const address = `127.0.0.1:${door.port}`;
    const store = new MemoryStore(this.server);
    const random = seededRandom(this.masters.length + 1);
    master = new Master({ ...defaultMasterOptions, ...this.#patience, warmUpRounds: 0, name, address }, { store, peers, clock: systemClock, random, telemetry });
    master.start();
    this.masters.push({ master, address, telemetry });
    this.#ends.push(() => master.stop(), () => door.close());
    await eventually(`${name} is queued`, () => this.server.candidates().length === this.masters.length);
  }

  /** A stream to the peers' service of that master. */
  forger(of: number): ClientDuplexStream<PeerHeartbeat, PeerHeartbeat> {
    const client = new Client(this.masters[of]!.address, credentials.createInsecure());
    this.#ends.unshift(() => client.close());
    const encode = (beat: PeerHeartbeat): Buffer => Buffer.from(PeerHeartbeat.encode(beat).finish());
    const stream = client.makeBidiStreamRequest(PeerServiceService.session.path, encode, PeerHeartbeat.decode);
    return stream.on("error", () => {}).on("data", () => {});
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const end of this.#ends) await end();
  }
}

test("2.19 who has no secret of a master speaks for none: no handover, no deafness, no other address", async (t) => {
  await using trio = await Trio.start();
  const [first] = trio.server.candidates();
  const { master, incarnation, address } = decodeCandidate(first!.key, first!.value)!;
  const [before] = trio.views;
  const honest = { master, incarnation, address, candidateKey: first!.key, leading: { ...before!.epoch! } };
  const forgeries: readonly object[] = [
    { ...honest, handingOver: true },
    { ...honest, stuckMs: 60_000 },
    { ...honest, address: "127.0.0.1:1" },
    { ...honest, leading: { generation: 9_000, revision: 9_000 } },
    { ...honest, incarnation: "another" },
    { ...honest, leading: undefined, candidateKey: "" },
    { ...honest, challenge: Buffer.alloc(16), proof: Buffer.alloc(32) },
  ];
  for (const standby of [1, 2]) {
    for (const forgery of forgeries) {
      const stream = trio.forger(standby);
      for (let i = 0; i < 20; i += 1) stream.write(PeerHeartbeat.fromPartial(forgery));
      await new Promise<void>((ended) => void (stream.on("end", ended), stream.end()));
    }
  }
  t.deepEqual(trio.server.candidates()[0], first, "nobody deposed the leader");
  for (const view of trio.views) t.like(view, { leader: master, leaderAddress: address, epoch: before!.epoch });
  for (const { telemetry } of trio.masters.slice(1)) t.false(telemetry.lines.some(({ message }) => message.startsWith("may depose")));
  await trio.masters[0]!.master.stop();
  await eventually("the next one leads", () => trio.masters[1]!.master.leading);
});

test("2.19 the secret in a master's row is shown nowhere", async (t) => {
  await using trio = await Trio.start();
  const secrets = trio.server.candidates().map(({ key, value }) => decodeCandidate(key, value)!.secret);
  t.is(new Set(secrets).size, 3);
  t.true(secrets.every((secret) => /^[0-9a-f]{64}$/.test(secret)));
  const { operators } = trio.masters[0]!.master;
  const calls = [{ $case: "getStatus", value: {} }, { $case: "listMasters", value: {} }, { $case: "dumpRegistry", value: { kinds: [], after: "", limit: 0 } }] as const;
  const answers = await Promise.all(calls.map((call) => operators.call({ allowStale: false, call: call as never }, { principal: "" })));
  const shown = JSON.stringify([answers, trio.views, trio.masters.map(({ telemetry }) => [telemetry.lines, telemetry.spans])]);
  for (const secret of secrets) t.false(shown.includes(secret));
});
