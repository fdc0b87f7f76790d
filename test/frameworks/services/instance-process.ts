import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import type { Queries } from "../../../src/frameworks/services/machine/views/queries.ts";
import type { Services } from "../../../src/frameworks/services/services.ts";

type Methods = { [K in keyof (Services & Queries)]: (Services & Queries)[K] extends (...args: infer A) => infer R ? (...args: A) => R : never };

/** A process that runs instance-program.ts. */
export class InstanceProcess implements AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #exited: Promise<unknown>;
  readonly #pending = new Map<number, PromiseWithResolvers<unknown>>();
  #serial = 0;

  constructor(masters: readonly string[]) {
    this.#child = fork(new URL("instance-program.ts", import.meta.url), [masters.join(",")], { serialization: "advanced" });
    this.#exited = once(this.#child, "exit").then(() => this.#pending.forEach(({ reject }) => reject(new Error("the instance has exited"))));
    this.#child.on("message", ({ id, result, error }: { id: number; result: unknown; error: unknown }) => {
      this.#pending.get(id)![error === undefined ? "resolve" : "reject"](error ?? result);
      this.#pending.delete(id);
    });
  }

  /** Calls a method of `Services` or of its queries. Rejects while the instance is a standby. */
  call<K extends keyof Methods>(method: K, ...args: Parameters<Methods[K]>): Promise<Awaited<ReturnType<Methods[K]>>> {
    const pending = Promise.withResolvers<unknown>();
    this.#pending.set(++this.#serial, pending);
    this.#child.send({ id: this.#serial, method, args }, (error) => error && pending.reject(error));
    return pending.promise as Promise<Awaited<ReturnType<Methods[K]>>>;
  }

  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#exited;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
  }
}
