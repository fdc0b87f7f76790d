/** The part of this machine that each agent of `mesarch dev` offers. */
import { availableParallelism, totalmem } from "node:os";
import { MAX_PORT } from "../../core/model/resources/fits.ts";

export const DEFAULT_TASK_PORTS = "31000-40999";

/** Returns undefined unless the text is a range of at least `minimum` ports, such as 31000-31999. */
export function parseTaskPorts(text: string, minimum: number = 1): { readonly first: number; readonly count: number } | undefined {
  const [first = 0, last = 0] = /^(\d+)-(\d+)$/.exec(text)?.slice(1).map(Number) ?? [];
  const count = last - first + 1;
  return first > 0 && last <= MAX_PORT && count >= minimum ? { first, count } : undefined;
}

/** Each agent's part of this machine, so that together they do not promise it twice. The cluster's `ownPorts` are not offered. */
export function share(index: number, agents: number, ownPorts: readonly number[] = [], taskPorts: string = DEFAULT_TASK_PORTS): string {
  const cpus = Math.max(1, Math.floor((availableParallelism() / agents) * 10) / 10);
  const mem = Math.max(256, Math.floor(((totalmem() / 2 ** 20) * 0.75) / agents));
  const all = parseTaskPorts(taskPorts, agents)!;
  const ports = Math.floor(all.count / agents);
  const first = all.first + index * ports;
  return `cpus:${cpus};mem:${mem};disk:10240;ports:[${rangesWithout(first, first + ports - 1, ownPorts).join(",")}]`;
}

function rangesWithout(first: number, last: number, excluded: readonly number[]): string[] {
  const gaps = [first - 1, ...excluded.filter((port) => port >= first && port <= last).sort((a, b) => a - b), last + 1];
  return gaps.slice(1).flatMap((gap, i) => (gap - gaps[i]! > 1 ? [`${gaps[i]! + 1}-${gap - 1}`] : []));
}
