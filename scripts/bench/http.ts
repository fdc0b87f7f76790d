/**
 * Compares the Mesos HTTP API with gRPC in one run: scheduler calls per second, event delivery to a thousand frameworks, and
 * failover time after a leader crash.
 */
import { connectScheduler } from "../../src/sdk/index.ts";
import { Call_Type } from "../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import type { Benchmark } from "./kit/benchmark.ts";
import type { MasterProcess } from "./kit/cluster.ts";
import { type BodyEncoding, HttpFramework } from "./kit/http-framework.ts";
import { Prober } from "./kit/prober.ts";
import { processorSeconds } from "./kit/processes.ts";
import { spread, summarize } from "./kit/samples.ts";
import { crashed, openScene, type Round } from "./kit/takeovers.ts";

const CALLS_MS = 3_000;
/** The number of calls in flight. */
const CONCURRENCY = 64;
const FRAMEWORKS = 1_000;
const EVENTS_EACH = 100;
const ROUNDS = 30;
/** The highest acceptable ratio of the failover time over HTTP to that over gRPC. */
const GOAL_RATIO = 1.2;

interface Rate {
  readonly perSecond: number;
  /** The leader's CPU time per call or event, in microseconds. */
  readonly cost: number;
}

export const http: Benchmark = async (context) => {
  const { rounds = ROUNDS, progress } = context;
  await using scene = await openScene(context);
  const { cluster, prober: overGrpc } = scene;
  await using overHttp = await Prober.start(cluster.masters.map(({ httpPort }) => `http://127.0.0.1:${httpPort}`));
  const done: { readonly grpc: Round[]; readonly http: Round[] } = { grpc: [], http: [] };
  for (let i = 0; i < 2 * rounds; i += 1) {
    // Only one prober accepts offers at a time, because each needs the new leader's first offers.
    const [name, prober, other] = i % 2 === 0 ? (["grpc", overGrpc, overHttp] as const) : (["http", overHttp, overGrpc] as const);
    await other.wantsOffers(false);
    await prober.wantsOffers(true);
    const round = await crashed({ ...scene, prober });
    done[name].push(round);
    progress(`${i + 1} of ${2 * rounds}  ${name} ${Math.round(round.running)} ms`);
  }

  const leader = await cluster.leader();

  const calls: Record<string, Rate> = {};
  // The first pass is a warm-up. Without it, the transports measured later would have an advantage.
  for (const ms of [CALLS_MS / 3, CALLS_MS]) {
    for (const [name, open] of transports(leader)) {
      await using transport = await open();
      calls[name] = await rateOf(leader, transport.decline, ms);
      progress(`${name}: ${calls[name].perSecond} calls/s`);
    }
  }

  const events = await manyEvents(leader, progress);
  const [grpc, web] = [done.grpc, done.http].map((all) => summarize(all.map(({ running }) => running)));
  const ratio = web!.p50 / grpc!.p50;
  return {
    report: { calls, http_events: events, crash_failover_grpc_ms: grpc, crash_failover_http_ms: web },
    lines: [
      {
        name: "http: SIGKILL until a new task runs, over HTTP",
        value: `${ratio.toFixed(2)} times as long as over gRPC`,
        samples: done.http.length,
        goal: `≤ ${GOAL_RATIO} times`,
        met: ratio <= GOAL_RATIO,
      },
      { name: "  over HTTP", value: spread(web!) },
      { name: "  over gRPC", value: spread(grpc!) },
      ...Object.entries(calls).map(([name, rate]) => ({ name: `  scheduler calls, ${name}`, value: formatRate(rate) })),
      { name: `  events to ${FRAMEWORKS} frameworks, JSON over HTTP`, value: formatRate(events) },
    ],
    conditions: [`http: one client process on the same machine, ${CONCURRENCY} concurrent calls; failovers alternate between HTTP and gRPC`],
  };
};

interface Transport extends AsyncDisposable {
  readonly decline: () => Promise<void>;
}

function transports({ address, httpPort }: MasterProcess): [name: string, open: () => Promise<Transport>][] {
  const overHttp = (form: BodyEncoding) => async (): Promise<Transport> => {
    const framework = await HttpFramework.subscribe(httpPort, form, "calls");
    return {
      decline: () => framework.call({ type: Call_Type.DECLINE, decline: { offerIds: [{ value: "none" }] } }),
      [Symbol.asyncDispose]: async () => framework[Symbol.dispose](),
    };
  };
  return [
    ["HTTP JSON", overHttp("json")],
    ["HTTP protobuf", overHttp("x-protobuf")],
    [
      "gRPC",
      async () => {
        const session = await connectScheduler({ masters: address, framework: { name: "calls", failoverTimeoutSeconds: 60 } });
        await session.suppress();
        return { decline: () => session.decline("none"), [Symbol.asyncDispose]: () => session.close() };
      },
    ],
  ];
}

async function rateOf({ child }: MasterProcess, call: () => Promise<void>, ms: number): Promise<Rate> {
  const [startedAt, used] = [performance.now(), processorSeconds(child.pid)];
  let count = 0;
  const caller = async (): Promise<void> => {
    for (; performance.now() - startedAt < ms; count += 1) await call();
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, caller));
  return rate(count, performance.now() - startedAt, processorSeconds(child.pid) - used);
}

/** Each framework reconciles unknown tasks, and receives one update per task. */
async function manyEvents({ child, httpPort }: MasterProcess, progress: (text: string) => void): Promise<Rate> {
  using all = new DisposableStack();
  const frameworks: HttpFramework[] = [];
  while (frameworks.length < FRAMEWORKS) {
    const next = Array.from({ length: CONCURRENCY }, (_, i) => HttpFramework.subscribe(httpPort, "json", `events-${frameworks.length + i}`));
    for (const framework of await Promise.all(next)) frameworks.push(all.use(framework));
  }
  progress(`${frameworks.length} frameworks subscribed over HTTP`);
  const tasks = Array.from({ length: EVENTS_EACH }, (_, i) => ({ taskId: { value: `none-${i}` } }));
  const expected = frameworks.length * EVENTS_EACH;
  const { promise, resolve } = Promise.withResolvers<void>();
  let received = 0;
  for (const framework of frameworks) framework.onEvent = () => (received += 1) === expected && resolve();
  const [startedAt, used] = [performance.now(), processorSeconds(child.pid)];
  await Promise.all(frameworks.map((framework) => framework.call({ type: Call_Type.RECONCILE, reconcile: { tasks } })));
  await promise;
  return rate(expected, performance.now() - startedAt, processorSeconds(child.pid) - used);
}

function rate(count: number, ms: number, seconds: number): Rate {
  return { perSecond: Math.round(count / (ms / 1_000)), cost: Math.round((seconds / count) * 1e6) };
}

function formatRate({ perSecond, cost }: Rate): string {
  return `${perSecond}/s, each ${cost} µs of the leader's processor time`;
}
