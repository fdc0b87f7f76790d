/** The resource attributes that identify a process in its metrics, spans and logs. */

export interface ProcessAttributes {
  /** Default of `service.name`, one per role. */
  readonly service: string;
  /** `service.version`. */
  readonly version: string;
  /** `mesarch.name`: distinguishes this process from others in the same role. */
  readonly name: string;
  /** `service.instance.id`: stable across restarts, so that its time series continue. Defaults to the name. */
  readonly instance?: string | undefined;
}

export class Identity {
  readonly #facts: ProcessAttributes;
  readonly #known = Promise.withResolvers<void>();
  #cluster: string | undefined;

  constructor(facts: ProcessAttributes) {
    this.#facts = facts;
  }

  /** Keyed by the OpenTelemetry attribute names. */
  get attributes(): Readonly<Record<string, string>> {
    const { service, version, name, instance = name } = this.#facts;
    return {
      "service.name": service,
      "service.version": version,
      "service.instance.id": instance,
      "mesarch.name": name,
      ...(this.#cluster !== undefined && { "service.namespace": this.#cluster }),
    };
  }

  setCluster(id: string): void {
    this.#cluster = id;
    this.#known.resolve();
  }

  /** Resolves to the cluster id once it is known, or to undefined if `timeout` resolves first. */
  async cluster(timeout: Promise<unknown>): Promise<string | undefined> {
    await Promise.race([this.#known.promise, timeout]);
    return this.#cluster;
  }
}
