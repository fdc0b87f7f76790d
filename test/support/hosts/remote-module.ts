/** Calls the exported functions of a module that runs in another process, such as one in a network namespace. */
import { LocalProcess } from "../../../src/cli/dev/local-process.ts";

export type Remote<Module> = {
  readonly [Name in keyof Module]: Module[Name] extends (...args: infer Args) => infer Result ? (...args: Args) => Promise<Awaited<Result>> : never;
};

const RESOLVE_SOURCES = import.meta.resolve("../../../scripts/runner/resolve-sources.ts");
const SERVE = `
  const loaded = import(process.argv[1]);
  process.on("disconnect", () => process.exit());
  process.on("message", ({ id, name, args }) =>
    loaded.then((functions) => functions[name](...args)).then(
      (result) => process.send({ id, result }),
      (error) => process.send({ id, error: String(error) }),
    ));`;

export class RemoteModule extends LocalProcess {
  readonly #calls = new Map<number, PromiseWithResolvers<unknown>>();
  #lastId = 0;

  /** `wrapper` is a command that takes Node's command line as its last arguments. */
  constructor(wrapper: readonly string[], url: string) {
    super();
    // The guest of scripts/guest gets a bundle, and has no checkout.
    const preload = url.endsWith(".mjs") ? [] : ["--import", RESOLVE_SOURCES];
    const command = [...wrapper, process.execPath, "--disable-warning=ExperimentalWarning", ...preload, "--eval", SERVE, url];
    const { NODE_COMPILE_CACHE, PATH } = process.env;
    const child = this.spawn({ command, env: { NODE_COMPILE_CACHE, PATH }, channel: true });
    for (const output of [child.stdout!, child.stderr!]) output.on("data", (chunk: Buffer) => process.stderr.write(chunk));
    child.on("message", ({ id, result, error }: { id: number; result?: unknown; error?: string }) => {
      if (error === undefined) this.#calls.get(id)!.resolve(result);
      else this.#calls.get(id)!.reject(new Error(error));
      this.#calls.delete(id);
    });
  }

  functions<Module>(): Remote<Module> {
    // With a function named `then`, the proxy would be taken for a promise.
    const get = (_: object, name: string): unknown => (name === "then" ? undefined : (...args: unknown[]) => this.#call(name, args));
    return new Proxy({}, { get }) as Remote<Module>;
  }

  #call(name: string, args: readonly unknown[]): Promise<unknown> {
    const id = ++this.#lastId;
    const call = Promise.withResolvers<unknown>();
    this.#calls.set(id, call);
    this.send({ id, name, args });
    void this.exited.then(() => call.reject(new Error(`the process exited before ${name} returned`)));
    return call.promise;
  }
}
