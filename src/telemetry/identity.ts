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
  /** `service.namespace`, for a process that does not learn the cluster's id by itself. */
  readonly namespace?: string | undefined;
}

export class Identity {
  readonly #facts: ProcessAttributes;
  readonly #known = Promise.withResolvers<void>();
  #cluster: string | undefined;

  /** Only masters and agents learn the cluster's id. The others must be given it, because it renames their jobs in Prometheus. */
  constructor(facts: ProcessAttributes, awaitsCluster: boolean = true) {
    this.#facts = facts;
    this.#cluster = facts.namespace || undefined;
    if (!awaitsCluster) this.#known.resolve();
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
    // A new agent has an empty id until it has registered.
    if (id === "") return;
    this.#cluster = id;
    this.#known.resolve();
  }

  /** Resolves when the attributes are final. */
  get complete(): Promise<void> {
    return this.#known.promise;
  }
}
