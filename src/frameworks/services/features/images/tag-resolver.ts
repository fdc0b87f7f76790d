/** Asks agents for the digest of a tag. Only they have the credentials, mirrors, certificates and route for an image registry. */
import { isDigest } from "../../../../core/model/images/image-reference.ts";
import type { Clock, OperatorClient } from "../../../../sdk/index.ts";
import { abortable, anySignal, delay } from "../../../../util/async/abort.ts";
import { toMesarchError } from "../../../../util/base/errors.ts";
import { type Consumer, Shares } from "../../../../util/base/shares.ts";
import type { TagRequest } from "../../machine/views/image-requests.ts";

/** It has no field if the agents read the image from an archive, or run no containers. */
export interface Resolution {
  readonly digest?: string | undefined;
  readonly error?: string | undefined;
  /** The error is not an answer of the image registry. */
  readonly isUnreachable?: boolean | undefined;
  /** No agent has tried to reach the image registry. */
  readonly isUnasked?: boolean | undefined;
}

/** The next agent is asked too if the last one has not answered within this time. */
const HEDGE_MS = 1_500;
/** Agents can differ in their credentials and routes, so a failure is confirmed by a second one. */
const MAX_REGISTRY_ERRORS = 2;
const MAX_OPEN = { capacity: 64, perCaller: 16 } as const;

export function unasked(error: string): Resolution {
  return { error, isUnreachable: true, isUnasked: true };
}

export class TagResolver {
  readonly #operator: Pick<OperatorClient, "resolveImage">;
  readonly #clock: Clock;
  readonly #open = new Shares(MAX_OPEN.capacity, MAX_OPEN.perCaller);

  constructor(operator: Pick<OperatorClient, "resolveImage">, clock: Clock) {
    this.#operator = operator;
    this.#clock = clock;
  }

  /** Never rejects. `deadline` fires when the time is up. */
  async resolve(request: TagRequest, caller: string, deadline: AbortSignal): Promise<Resolution> {
    const consumer: Consumer = { key: caller, tier: "user" };
    if (!this.#open.tryAcquire(consumer)) return unasked("too many tags are being resolved");
    const done = new AbortController();
    using combined = anySignal([deadline, done.signal]);
    try {
      return await this.#askInTurn(request, combined.signal);
    } finally {
      this.#open.release(consumer);
      done.abort();
    }
  }

  async #askInTurn({ agents, ...request }: TagRequest, signal: AbortSignal): Promise<Resolution> {
    const answers: Resolution[] = [];
    const agentErrors: string[] = [];
    const pending = new Set<Promise<void>>();
    const remaining = [...agents];
    const errors = (): Resolution[] => answers.filter(({ error }) => error !== undefined);
    const found = (): Resolution | undefined => answers.find(({ digest }) => digest !== undefined && isDigest(digest));
    while (!signal.aborted && found() === undefined && errors().length < MAX_REGISTRY_ERRORS && remaining.length + pending.size > 0) {
      const address = remaining.shift();
      if (address !== undefined) {
        const call: Promise<void> = this.#operator
          .resolveImage(address, request, { signal })
          .then(
            (answer) => void answers.push(answer),
            (error: unknown) => void (signal.aborted || agentErrors.push(toMesarchError(error).message)),
          )
          .finally(() => pending.delete(call));
        pending.add(call);
      }
      await abortable(Promise.race([...pending, delay(HEDGE_MS, signal, this.#clock)]), signal).catch(() => {});
    }
    const error = signal.aborted ? "the image registry or the agents did not answer in time" : agentErrors[0];
    return found() ?? errors()[0] ?? (error === undefined ? {} : unasked(error));
  }
}
