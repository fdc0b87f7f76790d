/** Compares the ingress with nginx and Traefik: their request rates, their processor time, and the connections that they open. */
import { basename } from "node:path";
import { eventually } from "../../../test/support/time/eventually.ts";
import type { IsolatedHost } from "../../../test/support/hosts/isolated-hosts.ts";
import type { PartialFindings } from "../kit/partial-findings.ts";
import { commandLine, descendants, totalProcessorSeconds } from "../kit/processes.ts";
import { percentile } from "../kit/samples.ts";
import { NGINX_PORTS, ONE_STEP_PATH, PLAIN_HOST, TLS_HOST, TRAEFIK_PORTS } from "./other-proxies.ts";
import { type Load, runWrk } from "./wrk.ts";

const CONNECTIONS = 32;
const NGINX_GOALS = { GET: 0.9, POST: 0.8 } as const;

interface Proxy {
  readonly name: string;
  /** The start of its processes' names. */
  readonly program: string;
  readonly ports: { readonly http: number; readonly https: number };
}

const PROXIES: readonly Proxy[] = [
  { name: "ingress", program: "haproxy", ports: { http: 80, https: 443 } },
  { name: "nginx", program: "nginx", ports: NGINX_PORTS },
  { name: "Traefik", program: "traefik", ports: TRAEFIK_PORTS },
];

interface Sample {
  readonly rate: number;
  /** To the direct rate in the same round. */
  readonly ratio: number;
  readonly processorMicros: number;
  readonly connectionsPer1000: number;
}

interface Case {
  readonly scheme: "http" | "https";
  readonly method: "GET" | "POST";
  readonly page: string;
}

const REQUESTS = [
  { method: "GET", page: "/" },
  { method: "POST", page: "/" },
  { method: "POST", page: ONE_STEP_PATH },
] as const;
const CASES = REQUESTS.flatMap((request) => (["http", "https"] as const).map((scheme): Case => ({ scheme, ...request })));

/** `upstream` is the server's address:port. It reports the number of its connections so far at /connections. */
export async function compareProxies(client: IsolatedHost, upstream: string, rounds: number, findings: PartialFindings): Promise<void> {
  for (const each of CASES) {
    const load = loadFor(each);
    for (const proxy of PROXIES) await eventually(`a warm-up of ${proxy.name}`, () => runWrk(client, commandFor(proxy, each), load));
    const direct: number[] = [];
    const samples = PROXIES.map((): Sample[] => []);
    while (direct.length < rounds) {
      direct.push((await runWrk(client, `wrk http://${upstream}`, load)).rate);
      for (const [index, proxy] of PROXIES.entries()) {
        const sample = await measure(client, upstream, proxy, each);
        samples[index]!.push({ ...sample, ratio: sample.rate / direct.at(-1)! });
      }
    }
    report(findings, each, direct, samples);
  }
}

function loadFor({ method, page }: Case): Load {
  return { method, page, connections: CONNECTIONS };
}

function commandFor({ ports }: Proxy, { scheme }: Case): string {
  return `wrk ${scheme}://${scheme === "http" ? PLAIN_HOST : TLS_HOST}:${ports[scheme]}`;
}

async function measure(client: IsolatedHost, upstream: string, proxy: Proxy, each: Case): Promise<Omit<Sample, "ratio">> {
  const pids = descendants(process.pid).filter((pid) => basename(commandLine(pid)[0]?.split(" ", 1)[0] ?? "").startsWith(proxy.program));
  if (pids.length === 0) throw new Error(`${proxy.name} has no process`);
  const connections = async (): Promise<number> => Number(await client.sh(`curl -sS http://${upstream}/connections`));
  const before = { connections: await connections(), seconds: totalProcessorSeconds(pids) };
  const { rate, requests } = await runWrk(client, commandFor(proxy, each), loadFor(each));
  const seconds = totalProcessorSeconds(pids) - before.seconds;
  // One connection is that of curl.
  const opened = (await connections()) - before.connections - 1;
  return { rate, processorMicros: (seconds * 1e6) / requests, connectionsPer1000: (opened * 1_000) / requests };
}

function report(findings: PartialFindings, { scheme, method, page }: Case, direct: number[], samples: readonly (readonly Sample[])[]): void {
  const isOneStep = page === ONE_STEP_PATH;
  const key = `${method.toLowerCase()}${isOneStep ? "_one_step" : ""}_${scheme}`;
  const directRate = Math.round(percentile(direct, 0.5));
  const title = `traffic: ${method}${isOneStep ? " with allowDuplicateWrites" : ""} over ${scheme === "http" ? "HTTP" : "TLS"}, direct without TLS`;
  findings.add({ name: title, value: `${directRate} a second` }, { [`${key}_direct`]: directRate });
  for (const [index, { name }] of PROXIES.entries()) {
    const median = (figure: keyof Sample): number => medianOf(samples[index]!, (sample) => sample[figure]);
    const [rate, ratio, micros, opened] = [median("rate"), median("ratio"), median("processorMicros"), median("connectionsPer1000")];
    const value = `${ratio.toFixed(2)}: ${Math.round(rate)} a second, ${Math.round(micros)} µs each, ${opened.toFixed(1)} connections per 1,000`;
    findings.add({ name: `  ${name}`, value }, { [`${key}_${name.toLowerCase()}`]: { rate, ratio, micros, connections_per_1000: opened } });
  }
  for (const [index, { name }] of PROXIES.entries().drop(1)) {
    const ratio = medianOf(samples[0]!, ({ rate }, round) => rate / samples[index]![round]!.rate);
    const goal = name === "nginx" ? NGINX_GOALS[method] : 1;
    const line = {
      name: `  the ingress's rate to ${name}'s`,
      value: ratio.toFixed(2),
      samples: direct.length,
      goal: `≥ ${goal}`,
      met: ratio >= goal,
    };
    findings.add(line, { [`${key}_ingress_to_${name.toLowerCase()}`]: ratio });
  }
}

function medianOf(samples: readonly Sample[], figure: (sample: Sample, round: number) => number): number {
  return percentile(samples.map(figure), 0.5);
}
