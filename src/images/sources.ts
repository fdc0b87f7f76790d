import type { Clock } from "../async/clock.ts";
import { hostOf, isLoopback } from "../model/host-port.ts";
import type { UserIds } from "../model/run-user.ts";
import { ArchiveSource } from "./archive.ts";
import { credentialsFor } from "./docker-config.ts";
import { parseReference, type Reference } from "./reference.ts";
import { RegistrySource } from "./registry.ts";
import type { Source } from "./source.ts";

export interface SourcesOptions {
  /** Registry of names that have none, as a URL or `host:port`, or a directory of archives. Default: Docker Hub. */
  readonly registry?: string | undefined;
  /** Returns the text of Docker's `config.json`; called for each pull. */
  readonly credentials?: (() => Promise<string>) | undefined;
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

  /** `own`: the credentials of who wants it. `user`: see `WantedImage`. */
  async open(reference: Reference, own: string | undefined, user?: UserIds): Promise<Source & AsyncDisposable> {
    if (reference.kind === "archive") return ArchiveSource.open(reference, user);
    const { registry } = reference;
    const { stallMs, clock, plainRegistries = [] } = this.#options;
    const isToldPlain = registry === this.#home && this.#scheme !== undefined ? this.#scheme === "http" : undefined;
    const isPlain = isToldPlain ?? (plainRegistries.includes(registry) || isLoopback(hostOf(registry)));
    const credentials =
      (own === undefined ? undefined : credentialsFor(registry, own)) ?? credentialsFor(registry, (await this.#options.credentials?.()) ?? "{}");
    return new RegistrySource({ reference, isPlain, credentials, stallMs, ...(clock && { clock }) });
  }
}
