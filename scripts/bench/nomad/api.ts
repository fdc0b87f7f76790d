/** The calls to Nomad's HTTP API that the benchmark needs. `port` is the HTTP port of a server. */
import { address } from "./config.ts";

const TIMEOUT_MS = 300_000;

export interface Job {
  readonly id: string;
  readonly count: number;
  /** Run by `sh -c`, like the command of a mesarch task. */
  readonly command: string;
  /** The name of a client that must not get the tasks. */
  readonly avoidedNode?: string;
}

interface Reply<Body> {
  readonly body: Body;
  /** The Raft index of the data, for blocking queries. */
  readonly index: number;
}

/** Sends a GET, or a POST if there is a body. Throws unless the status is 2xx. */
export async function request<Body>(port: number, path: string, body?: object, signal = AbortSignal.timeout(TIMEOUT_MS)): Promise<Reply<Body>> {
  const response = await fetch(`http://${address(port)}/v1/${path}`, { signal, ...(body && { method: "POST", body: JSON.stringify(body) }) });
  const text = await response.text();
  if (!response.ok) throw new Error(`Nomad returned ${response.status} for /v1/${path}: ${text}`);
  return { body: JSON.parse(text) as Body, index: Number(response.headers.get("X-Nomad-Index")) };
}

/** Registers a batch job with one task in each allocation. A failed task is not retried, so that it fails the benchmark. */
export async function submit(port: number, { id, count, command, avoidedNode }: Job): Promise<void> {
  const task = { Name: "task", Driver: "raw_exec", Config: { command: "/bin/sh", args: ["-c", command] }, Resources: { CPU: 100, MemoryMB: 32 } };
  const group = {
    Name: "group",
    Count: count,
    Tasks: [task],
    Constraints: avoidedNode === undefined ? [] : [{ LTarget: "${node.unique.name}", Operand: "!=", RTarget: avoidedNode }],
    RestartPolicy: { Attempts: 0, Mode: "fail" },
    ReschedulePolicy: { Attempts: 0, Unlimited: false },
  };
  await request(port, "jobs", { Job: { ID: id, Type: "batch", TaskGroups: [group] } });
}

/** Resolves when all tasks of the job have reached the status. A complete task has also run. */
export async function reached(port: number, { id, count }: Job, status: "running" | "complete"): Promise<void> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  for (let index = 0; ;) {
    const reply = await request<{ ClientStatus: string }[]>(port, `job/${id}/allocations?index=${index}`, undefined, signal).catch(
      (cause: unknown) => {
        throw signal.aborted ? new Error(`the tasks of job ${id} are not ${status} after ${TIMEOUT_MS / 1_000} s`, { cause }) : cause;
      },
    );
    const statuses = reply.body.map(({ ClientStatus }) => ClientStatus);
    const failed = statuses.find((each) => each === "failed" || each === "lost");
    if (failed !== undefined) throw new Error(`Nomad reports a task of job ${id} as ${failed}`);
    if (statuses.filter((each) => each === status || each === "complete").length >= count) return;
    index = reply.index;
  }
}
