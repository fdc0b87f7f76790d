/** Finds the instances whose output `mesarch service logs` prints, and explains why the output of some is missing. */
import type { ServiceDetails } from "../../frameworks/services/api/native.ts";
import { isStep } from "../../frameworks/services/definitions/app.ts";
import type { PastInstances } from "../../frameworks/services/machine/history/past-instances.ts";
import type { LogLocation } from "../../sdk/operator/logs.ts";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import type { AgentView } from "../../wire/gen/mesarch/v1/operator.ts";
import type { Client } from "../client.ts";
import { call, pathOf } from "./requests.ts";

export interface LogSource {
  readonly taskId: string;
  /** If undefined, the masters are asked for it. */
  readonly launchId?: string | undefined;
  readonly index: number | "step";
  readonly host: string;
  readonly agentId?: string;
  /** Undefined unless the instance is in the list of those that have ended. */
  readonly endedAt?: number;
}

export interface LocatedSource extends LogLocation {
  readonly launchId: string;
  /** The masters have no contact to its agent. */
  readonly isHostDown: boolean;
}

const MAX_NAMED = 5;

/** An instance that is not running is represented by the service's last failure. */
export function currentSources(service: ServiceDetails): LogSource[] {
  const { instances, lastFailure } = service;
  const started = instances.filter(({ startedAt }) => startedAt !== undefined);
  const failed = lastFailure !== undefined && !started.some(({ index, version }) => index === lastFailure.index && version >= lastFailure.version);
  return [...stepOf(service), ...started, ...(failed ? [lastFailure] : [])];
}

/** A release step that has succeeded is left out, unless the service consists of it. */
function stepOf({ app, releaseStep: step, rollout }: ServiceDetails): LogSource[] {
  if (step === undefined || step.host === "" || step.state === "starting") return [];
  return isStep(app) || (step.state !== "succeeded" && rollout !== undefined) ? [{ taskId: step.taskId, index: "step", host: step.host }] : [];
}

export async function readPastInstances(client: Client, id: string, sinceMs: number): Promise<PastInstances> {
  return (await call(client, { path: `${pathOf("past-instances", id)}?since=${Math.floor(sinceMs)}` })) as PastInstances;
}

/** Finds the agents of instances, also of those that the masters no longer remember. */
export class SourceLocator {
  readonly #client: Client;
  readonly #signal: AbortSignal;
  readonly #agents = new Map<string, Promise<AgentView | undefined>>();

  constructor(client: Client, signal: AbortSignal) {
    this.#client = client;
    this.#signal = signal;
  }

  /** Rejects with "not_found" if the task or its agent is no longer known. */
  async locate(source: LogSource): Promise<LocatedSource> {
    const { operator } = this.#client;
    const task = source.launchId === undefined ? await operator.task(source.taskId, { signal: this.#signal }) : undefined;
    const { launchId = "", agentId = "" } = task?.record ?? source;
    const agent = await this.#agent(agentId);
    const agentAddress = task?.agentAddress || agent?.record?.address;
    if (!agentAddress) throw new MesarchError("not_found", "the host has left the cluster");
    const isHostDown = agent !== undefined && (!agent.connected || agent.silence !== undefined);
    return { record: { launchId, agentId }, launchId, agentAddress, finished: task?.finished ?? true, isHostDown };
  }

  /** Later calls ask the masters again. */
  forgetAgents(): void {
    this.#agents.clear();
  }

  #agent(id: string): Promise<AgentView | undefined> {
    const search = async (): Promise<AgentView | undefined> =>
      (await this.#client.operator.searchAgents({ id }, { signal: this.#signal }).next()).value?.find((agent) => agent.id === id);
    if (!this.#agents.has(id)) this.#agents.set(id, search());
    return this.#agents.get(id)!;
  }
}

/** Collects the instances whose output cannot be read, for one note on each host and reason. */
export class MissingOutput {
  readonly #indexes = new Map<string, Set<LogSource["index"]>>();
  readonly #taken = new Set<string>();

  add({ index, host }: LogSource, reason: string): void {
    const key = `on ${host}: ${reason}`;
    this.#indexes.set(key, (this.#indexes.get(key) ?? new Set()).add(index));
  }

  /** Returns each note only once. */
  takeNotes(): string[] {
    const notes = [...this.#indexes].map(([text, indexes]) => {
      const more = indexes.size > MAX_NAMED ? ` and ${indexes.size - MAX_NAMED} more` : "";
      return `${indexes.size === 1 ? "instance" : "instances"} ${[...indexes].slice(0, MAX_NAMED).join(", ")}${more} ${text}`;
    });
    this.#indexes.clear();
    return notes.filter((note) => !this.#taken.has(note) && this.#taken.add(note));
  }
}

export function isUnanswered(error: unknown): boolean {
  const { code } = toMesarchError(error);
  return code === "unavailable" || code === "timed_out";
}

/** Explains an error of an agent. One that authenticates its callers forgets the owner of a sandbox that it has removed, and so refuses. */
export function reasonOf(error: unknown, { finished, agentAddress }: LocatedSource): string {
  const { code, message } = toMesarchError(error);
  if (isUnanswered(error)) return `output is missing, because the agent at ${agentAddress} does not answer; see mesarch agent list`;
  const removal = "the host has removed the sandbox, as it does after --gc-delay or when its disk fills up";
  if (finished && code === "not_found") return `earlier output is gone, because ${removal}`;
  if (finished && code === "refused") return `earlier output is missing, because you may not read it or ${removal}`;
  return message;
}
