/** The example's Prometheus on an isolated host, for `host.load`. */
import { Prometheus } from "./prometheus.ts";

let prometheus: Prometheus | undefined;

/** Replaces the example's addresses, and nothing else in its job. `jobs` take the place of that job. */
export async function start(addresses: readonly string[], files: Readonly<Record<string, string>>, jobs?: readonly object[]): Promise<void> {
  const editJob = (job: object): object => JSON.parse(JSON.stringify(job).replaceAll(/10\.0\.0\.(\d)/g, (_, number) => addresses[number - 1]));
  prometheus = await Prometheus.start(editJob, files, jobs);
}

export const api = (path: string) => prometheus.api(path);
export const query = (expression: string) => prometheus.query(expression);
export const until = (expression: string) => prometheus.until(expression);
export const stop = async () => prometheus?.[Symbol.asyncDispose]();
