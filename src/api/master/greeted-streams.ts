/** The agents' streams to one master. A standby keeps this index too, so that as a new leader it finds any agent without a scan (5.3). */
import type { Caller } from "../../core/model/access/caller.ts";
import type { Greeting } from "../../wire/gen/mesarch/v1/agents.ts";
import type { Incarnation } from "../../wire/gen/mesarch/v1/registry.ts";

export interface GreetedStream {
  readonly caller: Caller;
  readonly greeting: Greeting;
}

export class GreetedStreams<Stream extends GreetedStream> {
  readonly #all = new Set<Stream>();
  readonly #knocking = new Set<Stream>();
  readonly #byAgentId = new Map<string, readonly Stream[]>();
  /** A stream that is older than its agent's registration has greeted without an id. The key is the nonce of its incarnation. */
  readonly #byIncarnation = new Map<string, readonly Stream[]>();

  get size(): number {
    return this.#all.size;
  }

  add(stream: Stream): void {
    this.#all.add(stream);
    this.#reindex(stream, (others) => others.concat(stream));
  }

  delete(stream: Stream): void {
    this.#all.delete(stream);
    this.#knocking.delete(stream);
    this.#reindex(stream, (streams) => streams.filter((other) => other !== stream));
  }

  /** A knock lasts through changes of leader, until its agent withdraws it or its stream ends. */
  setKnocking(stream: Stream, isKnocking: boolean): void {
    if (isKnocking) this.#knocking.add(stream);
    else this.#knocking.delete(stream);
  }

  isKnocking(stream: Stream): boolean {
    return this.#knocking.has(stream);
  }

  /** Yields the knocking streams, and then all streams. */
  *knockingFirst(): Generator<Stream, void> {
    yield* this.#knocking;
    yield* this.#all;
  }

  /** Returns an agent's streams, oldest first. `recorded` is the incarnation that the registry has for it. */
  of(agentId: string, recorded: Incarnation | undefined): Stream[] {
    return [...(this.#byIncarnation.get(recorded?.nonce ?? "") ?? []), ...(this.#byAgentId.get(agentId) ?? [])];
  }

  #reindex({ greeting: { agentId, incarnation } }: Stream, change: (streams: readonly Stream[]) => readonly Stream[]): void {
    const [index, key] = agentId === "" ? [this.#byIncarnation, incarnation?.nonce ?? ""] : [this.#byAgentId, agentId];
    if (key === "") return;
    const streams = change(index.get(key) ?? []);
    if (streams.length > 0) index.set(key, streams);
    else index.delete(key);
  }
}
