/** Compares the processor time of two ingresses on one host, of which one traces a hundredth of its requests. */
import { setTimeout as delay } from "node:timers/promises";
import type { IsolatedHost } from "../../../test/support/hosts/isolated-hosts.ts";
import { eventually } from "../../../test/support/time/eventually.ts";
import type { PartialFindings } from "../kit/partial-findings.ts";
import { commandLine, descendants, totalProcessorSeconds } from "../kit/processes.ts";
import { PLAIN_HOST } from "./other-proxies.ts";
import { runWrk } from "./wrk.ts";

const SHARE = 0.01;
const GOAL = 1.05;
/** The difference is small, so it needs more turns than the other comparisons. */
const TURNS_PER_ROUND = 4;
const WARM_UP_TURNS = 3;
/** A daemon exports a span within this time. */
const EXPORT_MS = 7_000;
const LOAD = { page: "/", connections: 32 };
const COLLECTOR = "http://127.0.0.1:4318";
/** It responds to a GET with the number of spans so far. */
const COLLECTOR_SCRIPT = `let count = 0;
  http.createServer(async (request, response) => {
    count += Buffer.concat(await request.toArray()).toString("latin1").split("mesarch.ingress GET").length - 1;
    response.end(request.method === "GET" ? String(count) : "");
  }).listen(${new URL(COLLECTOR).port}, "127.0.0.1")`;
const INGRESSES = [
  { directory: "/var/lib/untraced", port: 7_100, share: 0 },
  { directory: "/var/lib/traced", port: 7_200, share: SHARE },
] as const;

/** The ingresses end with the host. */
export async function measureTracing(host: IsolatedHost, rounds: number, findings: PartialFindings): Promise<void> {
  await host.sh(`node -e '${COLLECTOR_SCRIPT}' > collector.log 2>&1 &`);
  for (const { directory, port, share } of INGRESSES) {
    const identity = `--masters ${host.address} --identity ${directory}.pem --token "$(mesarch token create viewer mesarch-ingress)"`;
    const ports = `--http-port ${port} --https-port 0 --health-port ${port + 1}`;
    await host.sh(`OTEL_EXPORTER_OTLP_ENDPOINT=${COLLECTOR} OTEL_METRICS_EXPORTER=none \\
      mesarch ingress ${identity} ${ports} --state-dir ${directory} --trace-requests ${share} > ${directory}.log 2>&1 &`);
    await eventually(`the ingress in ${directory}`, () => runWrk(host, `wrk http://${PLAIN_HOST}:${port}`, LOAD));
  }
  await takeTurns(host, WARM_UP_TURNS);
  // The command lines of a daemon and of its HAProxy name the directory.
  const pids = INGRESSES.map(({ directory }) => descendants(process.pid).filter((pid) => commandLine(pid).some((arg) => arg.includes(directory))));
  if (pids.some(({ length }) => length < 3)) throw new Error("an ingress lacks its daemon, or HAProxy's master or worker");
  const countSpans = async (): Promise<number> => Number(await host.sh(`curl -sS ${COLLECTOR}`));
  const before = { spans: await countSpans(), seconds: pids.map(totalProcessorSeconds) };
  const requests = await takeTurns(host, TURNS_PER_ROUND * rounds);
  const micros = pids.map((each, index) => ((totalProcessorSeconds(each) - before.seconds[index]!) * 1e6) / requests[index]!);
  const [untraced, traced] = micros as [number, number];
  const share = ((await countSpans()) - before.spans) / requests[1]!;
  if (share < SHARE / 2) throw new Error(`only ${share} of the requests have a span`);
  const ratio = traced / untraced;
  const line = {
    name: "traffic: processor time of HAProxy and the daemon with a hundredth of the GETs traced, to that without",
    value: `${ratio.toFixed(3)}: ${traced.toFixed(1)} to ${untraced.toFixed(1)} µs each; ${(100 * share).toFixed(2)} % have a span`,
    samples: TURNS_PER_ROUND * rounds,
    goal: `≤ ${GOAL}`,
    met: ratio <= GOAL,
  };
  findings.add(line, { traced_requests: { ratio, traced_micros: traced, untraced_micros: untraced, share } });
}

/** Returns the number of each ingress's requests, after their spans were exported. */
async function takeTurns(host: IsolatedHost, turns: number): Promise<number[]> {
  const counts = INGRESSES.map(() => 0);
  for (let turn = 0; turn < turns; turn += 1) {
    for (const [index, { port }] of INGRESSES.entries()) counts[index]! += (await runWrk(host, `wrk http://${PLAIN_HOST}:${port}`, LOAD)).requests;
  }
  await delay(EXPORT_MS);
  return counts;
}
