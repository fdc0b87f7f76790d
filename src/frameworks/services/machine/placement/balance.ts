/**
 * Decides whether moving one instance improves the spread of its service.
 *
 * The measure is the sum of the squared numbers of instances, first by zone and then by host. A move from a place with `a` instances
 * to one with `b` lowers it only if `a > b + 1`. Every move must lower it, so the moves always end.
 *
 * For example, zone A has two hosts with 3 and 0 instances, and zone B has one with 1. One move to B gives each zone two, and one
 * within A gives 1, 1 and 2. The last host keeps its two, because any further move would make the zones uneven.
 */
import { Counter } from "../indexes.ts";

export interface Site {
  readonly zone: string;
  readonly host: string;
}

export class Balance<Source extends Site> {
  readonly #zones = new Counter<string>();
  readonly #hosts = new Counter<string>();
  readonly #hostsFirst: boolean;
  /** The most crowded source of each zone, with the most crowded of all first. */
  readonly #sources = new Map<string, Source>();

  /** `sources` are those of `all` that may move. Of equally crowded ones, the first is chosen. */
  constructor(all: readonly Site[], sources: readonly Source[], hostsFirst: boolean) {
    this.#hostsFirst = hostsFirst;
    for (const { zone, host } of all) {
      this.#zones.add(zone, 1);
      this.#hosts.add(host, 1);
    }
    const byCrowding = (a: Site, b: Site): number => this.#combine(this.inZone(b.zone) - this.inZone(a.zone), this.#onHost(b) - this.#onHost(a));
    for (const source of sources.toSorted(byCrowding)) if (!this.#sources.has(source.zone)) this.#sources.set(source.zone, source);
  }

  inZone(zone: string): number {
    return this.#zones.get(zone) ?? 0;
  }

  improves(from: Site, to: Site): boolean {
    const zoneGain = from.zone === to.zone ? 0 : this.inZone(from.zone) - this.inZone(to.zone) - 1;
    const hostGain = from.host === to.host ? 0 : this.#onHost(from) - this.#onHost(to) - 1;
    return this.#combine(zoneGain, hostGain) > 0;
  }

  /** Returns the sources that are worth moving to this site, best first. If these two are not, no other is. */
  sourcesFor(to: Site): Source[] {
    const candidates = new Set([this.#sources.values().next().value, this.#sources.get(to.zone)]);
    return [...candidates].filter((from): from is Source => from !== undefined && this.improves(from, to));
  }

  #onHost({ host }: Site): number {
    return this.#hosts.get(host) ?? 0;
  }

  /** Returns the difference that decides. */
  #combine(ofZones: number, ofHosts: number): number {
    return this.#hostsFirst ? ofHosts || ofZones : ofZones || ofHosts;
  }
}
