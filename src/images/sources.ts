import { readFile } from "node:fs/promises";
import type { Clock } from "../async/clock.ts";
import { MesarchError } from "../base/errors.ts";
import { fileTrouble } from "../base/file-errors.ts";
import { savedText } from "../base/saved-text.ts";
import { hostOf, isLoopback } from "../model/host-port.ts";
import { ArchiveSource } from "./archive.ts";
import { credentialsFor } from "./docker-config.ts";
import { parseReference, type Reference } from "./reference.ts";
import { RegistrySource } from "./registry.ts";
import type { Source } from "./source.ts";

export interface SourcesOptions {
  /** Registry of names that have none, as a URL or `host:port`, or a directory of archives. Default: Docker Hub. */
  readonly registry?: string | undefined;
  /** Docker's `config.json`, or the path of one, which is read each time. */
  readonly credentials?: string | undefined;
  /** Registries without TLS, as `host` or `host:port`. Those on loopback are taken to have none. */
  readonly plainRegistries?: readonly string[];
  /** A registry that sends nothing for so long is given up, in milliseconds. */
  readonly stallMs: number;
  readonly clock?: Clock;
}

/** Finds out where an image comes from, and how that is spoken to. */
export class Sources {
  readonly #options: SourcesOptions;
  readonly #home: string | undefined;
  /** That of the home registry, if it is told. */
  readonly #scheme: string | undefined;

  constructor(options: SourcesOptions) {
    const [, scheme, host] = /^(https?):\/\/([^/]+)\/*$/.exec(options.registry ?? "") ?? [];
    this.#options = options;
    this.#home = host ?? options.registry;
    this.#scheme = scheme;
  }

  /** Throws `invalid`. */
  parse(reference: string): Reference {
    return parseReference(reference, this.#home);
  }

  /** `own`: the credentials of who wants it. */
  async open(reference: Reference, own: string | undefined): Promise<Source & AsyncDisposable> {
    if (reference.kind === "archive") return ArchiveSource.open(reference);
    const { registry } = reference;
    const { stallMs, clock, plainRegistries = [] } = this.#options;
    const isToldPlain = registry === this.#home && this.#scheme !== undefined ? this.#scheme === "http" : undefined;
    const isPlain = isToldPlain ?? (plainRegistries.includes(registry) || isLoopback(hostOf(registry)));
    const credentials = (own === undefined ? undefined : credentialsFor(registry, own)) ?? credentialsFor(registry, await this.#config());
    return new RegistrySource({ reference, isPlain, credentials, stallMs, ...(clock && { clock }) });
  }

  async #config(): Promise<string> {
    const { credentials = "{}" } = this.#options;
    if (/^\s*\{/.test(credentials)) return credentials;
    const path = credentials.replace(/^file:\/\//, "");
    return readFile(path)
      .then(savedText)
      .catch((cause: unknown) => {
        throw new MesarchError("refused", `the registry credentials in ${path} cannot be read: ${fileTrouble(cause)}`, {
          remedy: "See --docker-config.",
          cause,
        });
      });
  }
}
