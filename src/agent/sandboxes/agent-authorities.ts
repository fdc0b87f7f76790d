/** Gives executors the CA certificates with which they verify their agent over HTTPS. An executor can outlive a CA. */
import { nextTick } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { writeAuthorities } from "../../util/files/authorities-file.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import type { TlsMaterial } from "../../core/interfaces/server-security.ts";

export interface AgentAuthoritiesOptions {
  /** Returns the agent's TLS material, or undefined if it does not serve TLS. The object stays the same until the material changes. */
  readonly material: () => TlsMaterial | undefined;
  /** Checks whether a client that trusts these CAs can verify the agent now. Never rejects. */
  readonly isKnownBy: (ca: string) => Promise<boolean>;
  /** Returns the sandboxes of the running executors. */
  readonly sandboxes: () => Iterable<string>;
  readonly clock: Clock;
  /** Called once per sandbox when writing its CA file fails. The write is retried. */
  readonly onProblem: (sandbox: string, error: unknown) => void;
}

/** Must be short, because an executor that has not reconnected a minute after the agent's start is killed (Mesos 11.2). */
const POLL_MS = 2_000;
/** The agent's certificate is verified again at this interval, because it can expire or the clock can change. */
const REVERIFY_MS = 60_000;
/** Marks a sandbox whose CA file could not be written. */
const FAILED = Symbol("failed");

export class AgentAuthorities {
  readonly #options: AgentAuthoritiesOptions;
  #verification: { readonly of: TlsMaterial; readonly at: number; readonly isKnown: Promise<boolean> } | undefined;

  constructor(options: AgentAuthoritiesOptions) {
    this.#options = options;
  }

  /** Writes the CA file before an executor starts, creating the sandbox if necessary. A failure does not prevent the start. */
  async install(sandbox: string): Promise<void> {
    const authorities = await this.#current();
    if (authorities === undefined) return;
    // If the sandbox cannot be created, the executor's launch reports the error.
    await makeDirectory(sandbox, 0o755).catch(() => {});
    await this.#write(sandbox, authorities, false);
  }

  /** Keeps the CA files of running executors current, including changes made while the agent was down. Rejects when the signal fires. */
  async keepCurrent(signal: AbortSignal): Promise<void> {
    const { sandboxes, clock } = this.#options;
    let written = new Map<string, string | typeof FAILED | undefined>();
    for (; ; await nextTick(POLL_MS, signal, clock)) {
      const authorities = await this.#current();
      const next: typeof written = new Map();
      for (const sandbox of sandboxes()) {
        const before = written.get(sandbox);
        const isKnown = written.has(sandbox) && before === authorities;
        next.set(sandbox, isKnown || (await this.#write(sandbox, authorities, before === FAILED)) ? authorities : FAILED);
      }
      written = next;
    }
  }

  /** Returns the CA certificates that verify the agent now, if any. */
  async #current(): Promise<string | undefined> {
    const { material, isKnownBy, clock } = this.#options;
    const tls = material();
    if (tls === undefined) return undefined;
    const now = clock.now();
    if (this.#verification?.of !== tls || now >= this.#verification.at + REVERIFY_MS)
      this.#verification = { of: tls, at: now, isKnown: isKnownBy(tls.ca) };
    return (await this.#verification.isKnown) ? tls.ca : undefined;
  }

  async #write(sandbox: string, authorities: string | undefined, hasFailed: boolean): Promise<boolean> {
    try {
      await writeAuthorities(sandbox, authorities);
      return true;
    } catch (error) {
      if (!hasFailed) this.#options.onProblem(sandbox, error);
      // Without a CA file the executor uses plain HTTP. With a stale one it might reject the agent.
      await writeAuthorities(sandbox, undefined).catch(() => {});
      return false;
    }
  }
}
