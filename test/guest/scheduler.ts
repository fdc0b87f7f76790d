/** A framework on this host that uses Mesos' HTTP API. Unlike the SDK it has no timeouts, which a slow guest would exceed. */
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { text } from "node:stream/consumers";
import { eventually } from "../support/time/eventually.ts";
import { TIMEOUT_MS } from "./guest.ts";

export interface Status {
  readonly state: string;
  readonly reason?: string;
  readonly message?: string;
}

export interface Task {
  readonly command: string;
  readonly mem?: number;
  readonly cpus?: number;
  readonly user?: string;
  readonly priority?: string;
  readonly graceSeconds?: number;
  /** A ContainerInfo. */
  readonly container?: object;
}

interface Offer {
  readonly id: { readonly value: string };
  readonly agent_id: object;
  readonly hostname: string;
  readonly resources: readonly { readonly name: string }[];
}

const scalar = (name: string, value: number): object => ({ name, type: "SCALAR", scalar: { value } });
const isTerminal = ({ state }: Status): boolean =>
  !["TASK_STAGING", "TASK_STARTING", "TASK_RUNNING", "TASK_KILLING", "TASK_UNREACHABLE"].includes(state);

export class Scheduler {
  readonly #port: number;
  readonly #token: string;
  readonly #offers = new Map<string, Offer>();
  readonly #statuses = new Map<string, Status[]>();
  #id: object | undefined;
  #stream: IncomingMessage | undefined;

  constructor(port: number, token: string) {
    this.#port = port;
    this.#token = token;
  }

  /** Also after a reboot. */
  async subscribe(): Promise<void> {
    this.#stream?.destroy();
    this.#offers.clear();
    const info = { id: this.#id, user: "root", name: "guest", failover_timeout: 86_400, capabilities: [{ type: "PARTITION_AWARE" }] };
    const stream = await eventually("a subscription", () => this.#post({ type: "SUBSCRIBE", subscribe: { framework_info: info } }), TIMEOUT_MS);
    this.#stream = stream;
    let pending = "";
    // In RecordIO a length precedes each event, and the master's JSON is ASCII.
    stream.on("error", () => {}).setEncoding("latin1");
    stream.on("data", (data: string) => {
      pending += data;
      for (let header; (header = /^(\d+)\n/.exec(pending)) && pending.length >= header[0].length + Number(header[1]);) {
        const end = header[0].length + Number(header[1]);
        this.#receive(JSON.parse(pending.slice(header[0].length, end)));
        pending = pending.slice(end);
      }
    });
    await eventually("SUBSCRIBED", () => this.#id, TIMEOUT_MS);
  }

  /** Launches tasks by their ids, and waits for the first update of each. */
  async launch(tasks: Record<string, Task>, { hostname = "h1", asGroup = false } = {}): Promise<void> {
    const offers = await eventually(`offers of ${hostname}`, () => this.#takeOffers(hostname), TIMEOUT_MS);
    const infos = Object.entries(tasks).map(([id, { command, user, mem = 32, cpus = 0.01, graceSeconds, container, priority }]) => ({
      name: id,
      task_id: { value: id },
      agent_id: offers[0].agent_id,
      resources: [scalar("cpus", cpus), scalar("mem", mem)],
      command: { value: command, user },
      container,
      priority,
      kill_policy: graceSeconds && { grace_period: { nanoseconds: graceSeconds * 1e9 } },
    }));
    const resources = [scalar("cpus", 0.01), scalar("mem", 32), scalar("disk", 32)];
    const executor = { type: "DEFAULT", executor_id: { value: infos[0].name }, framework_id: this.#id, resources };
    const operation = asGroup
      ? { type: "LAUNCH_GROUP", launch_group: { executor, task_group: { tasks: infos } } }
      : { type: "LAUNCH", launch: { task_infos: infos } };
    await this.#call({
      type: "ACCEPT",
      accept: { offer_ids: offers.map(({ id }) => id), operations: [operation], filters: { refuse_seconds: 0 } },
    });
    for (const id of Object.keys(tasks)) {
      const [first] = await eventually(`an update of ${id}`, () => this.#statuses.get(id), TIMEOUT_MS);
      if (isTerminal(first)) throw new Error(`${id} did not start: ${first.state}, ${first.message}`);
    }
  }

  /** Waits for the task's terminal update. */
  end(id: string): Promise<Status> {
    return eventually(`the end of ${id}`, () => this.#statuses.get(id)?.find(isTerminal), TIMEOUT_MS);
  }

  async kill(id: string): Promise<Status> {
    await this.#call({ type: "KILL", kill: { task_id: { value: id } } });
    return this.end(id);
  }

  /** Removes the framework with its tasks. */
  async teardown(): Promise<void> {
    await this.#call({ type: "TEARDOWN" }).finally(() => this.#stream?.destroy());
  }

  /** Returns all offers of an agent once they are more than what a task has just released. */
  #takeOffers(hostname: string): Offer[] | undefined {
    const offers = [...this.#offers.values()].filter((offer) => offer.hostname === hostname);
    if (!offers.some(({ resources }) => resources.some(({ name }) => name === "ports"))) return undefined;
    for (const { id } of offers) this.#offers.delete(id.value);
    return offers;
  }

  #receive({ subscribed, offers, rescind, update }): void {
    this.#id ??= subscribed?.framework_id;
    for (const offer of offers?.offers ?? []) this.#offers.set(offer.id.value, offer);
    this.#offers.delete(rescind?.offer_id.value);
    if (update === undefined) return;
    const { task_id, agent_id, uuid } = update.status;
    this.#statuses.set(task_id.value, [...(this.#statuses.get(task_id.value) ?? []), update.status]);
    // The agent repeats an update whose acknowledgement is lost.
    if (uuid !== undefined) this.#call({ type: "ACKNOWLEDGE", acknowledge: { task_id, agent_id, uuid } }).catch(() => {});
  }

  async #call(call: object): Promise<void> {
    (await this.#post(call, { "Mesos-Stream-Id": this.#stream.headers["mesos-stream-id"] })).resume();
  }

  async #post(call: object, more: object = {}): Promise<IncomingMessage> {
    const headers = { "Content-Type": "application/json", Authorization: `Bearer ${this.#token}`, ...more };
    const options = {
      host: "127.0.0.1",
      port: this.#port,
      path: "/api/v1/scheduler",
      method: "POST",
      headers,
      rejectUnauthorized: false,
      agent: false,
    };
    const body = JSON.stringify({ framework_id: this.#id, ...call });
    const response = await new Promise<IncomingMessage>((resolve, reject) => request(options, resolve).on("error", reject).end(body));
    if (response.statusCode >= 300) throw new Error(`status ${response.statusCode}: ${await text(response)}`);
    return response;
  }
}
