/** Brings HAProxy's certificates up to date in short turns, which the owners share. A host keeps its certificate until the next one is loaded. */
import { certificateId } from "../frameworks/routing/certificate-ids.ts";
import type { Certificate, RoutingTable } from "../frameworks/routing/table.ts";
import { FairQueue } from "../util/base/fair-queue.ts";
import { CertificateList, hostGroups } from "./haproxy/certificate-list.ts";
import type { Control } from "./haproxy/control.ts";
import { wildcardFilters } from "./sni-filters.ts";
import { pemOf } from "./valid-table.ts";

export interface CertificateOptions {
  readonly control: Pick<Control, "run">;
  /** Returns HAProxy's error, or undefined if it would start with all of these. */
  readonly check: (certificates: readonly Certificate[]) => Promise<string | undefined>;
  /** A longer PEM does not fit into a command, so it needs a reload. */
  readonly maxLength: number;
  readonly now: () => number;
}

/** Hosts of one owner that change from one certificate to another, or to none. */
interface Step {
  readonly owner: string;
  readonly hosts: readonly string[];
  readonly certificate: Certificate | undefined;
}

/** A step takes about 10 ms. */
export const STEPS_PER_TURN = 16;
/** A check starts a process, so it counts as this many steps. */
const CHECK_STEPS = 8;
const RECHECK_MS = 5_000;
/** Enough to find one rejected certificate among all of an owner's. */
const MAX_CHECKS_PER_OWNER = 26;

export class Certificates {
  /** What the current worker serves. */
  #list: CertificateList = new CertificateList(new Map());
  readonly #options: CertificateOptions;
  #wanted: ReadonlyMap<string, Certificate> = new Map();
  /** By host. */
  #owners: ReadonlyMap<string, string> = new Map();
  /** By host: its owner when it got the certificate that is served. */
  readonly #servedOwners = new Map<string, string>();
  /** By id: HAProxy's error, or undefined if the certificate has passed a check. */
  readonly #results = new Map<string, string | undefined>();
  /** By id: when a check that could not run is repeated. */
  readonly #unchecked = new Map<string, number>();
  /** The owners that have had a step, the most recent one last. */
  readonly #recentOwners = new Set<string>();

  constructor(options: CertificateOptions) {
    this.#options = options;
  }

  /** From here on, a wildcard with its exceptions counts as one host, so a change of them replaces its entry. */
  want(table: RoutingTable): void {
    const { services, certificates } = table;
    const owners = new Map<string, string>();
    for (const { owner = "", pools } of services.values()) {
      for (const { httpRoutes } of pools) for (const { host } of httpRoutes) owners.set(host, owner);
    }
    const filters = wildcardFilters(table, owners);
    for (const [host, filter] of filters) owners.set(filter, owners.get(host)!);
    this.#wanted = new Map(certificates.entries().map(([host, certificate]) => [filters.get(host) ?? host, certificate]));
    this.#owners = owners;
    for (const host of this.#servedOwners.keys()) if (this.#list.get(host) === undefined) this.#servedOwners.delete(host);
    for (const [id, dueAt] of this.#unchecked) if (dueAt <= this.#options.now()) this.#unchecked.delete(id);
    const ids = new Set(certificates.values().map(certificateId));
    for (const id of this.#results.keys()) if (!ids.has(id)) this.#results.delete(id);
  }

  get hasSteps(): boolean {
    return this.#steps().next().done !== true;
  }

  /** Yields each host whose new certificate HAProxy rejects, and the reason. */
  *rejected(): Generator<[string, string]> {
    for (const [host, certificate] of this.#wanted) {
      const id = certificateId(certificate);
      const reason = this.#unchecked.has(id) ? "the check could not run; the disk may be full" : this.#results.get(id);
      if (reason !== undefined) yield [host, reason];
    }
  }

  /** Yields the owner and the host of each certificate that only a reload can load. */
  *awaitingReload(): Generator<[string, string]> {
    for (const [host, certificate] of this.#wanted) {
      if (!this.#list.has(certificate) && this.#isLarge(certificate) && this.#isAccepted(certificate)) yield [this.#ownerOf(host), host];
    }
  }

  /** Changes the running worker. Returns true if more turns are needed. After a rejection, the worker's state is unknown. */
  async takeTurn(): Promise<boolean> {
    const byOwner = Map.groupBy(this.#steps(), ({ owner }) => owner);
    const queue = new FairQueue<Step>();
    for (const owner of this.#recentOwners) if (!byOwner.has(owner)) this.#recentOwners.delete(owner);
    for (const owner of [...new Set(byOwner.keys()).difference(this.#recentOwners), ...this.#recentOwners]) {
      for (const step of byOwner.get(owner)!.slice(0, STEPS_PER_TURN)) queue.add(owner, step);
    }
    for (let spent = 0; spent < STEPS_PER_TURN;) {
      const step = queue.take();
      // A refusal may have made another step necessary.
      if (step === undefined) return spent > 0 && this.hasSteps;
      this.#recentOwners.delete(step.owner);
      this.#recentOwners.add(step.owner);
      spent += await this.#run(step);
    }
    return true;
  }

  /** Checks the certificates that no worker has loaded. Those that remain undecided are left to later turns. Never rejects. */
  async checkAll(): Promise<void> {
    const hosts = [...this.#wanted.keys()].filter((host) => this.#isUndecided(this.#wanted.get(host)!));
    const certificatesOf = (some: readonly string[]): Certificate[] => [...new Set(some.map((host) => this.#wanted.get(host)!))];
    if (hosts.length === 0 || (await this.#check(certificatesOf(hosts)))) return;
    for (const owned of Map.groupBy(hosts, (host) => this.#ownerOf(host)).values()) {
      const batches = [certificatesOf(owned)];
      for (let count = 0; count < MAX_CHECKS_PER_OWNER && batches.length > 0; count++) {
        const batch = batches.pop()!;
        if ((await this.#check(batch)) || batch.length === 1) continue;
        const middle = Math.floor(batch.length / 2);
        batches.push(batch.slice(middle), batch.slice(0, middle));
      }
    }
  }

  /** Returns the list for a new worker. It has only certificates that HAProxy is known to accept. */
  nextList(): CertificateList {
    const byHost = new Map<string, Certificate>();
    for (const [host, wanted] of this.#wanted) {
      const certificate = this.#isAccepted(wanted) ? wanted : this.#ownCertificate(host);
      if (certificate !== undefined) byHost.set(host, certificate);
    }
    return new CertificateList(byHost);
  }

  /** Call it when a worker has started with the result of `nextList`. */
  started(list: CertificateList): void {
    this.#list = list;
    for (const host of list.hosts()) this.#servedOwners.set(host, this.#ownerOf(host));
  }

  *#steps(): Generator<Step> {
    const changes = new Map<string, Step & { readonly hosts: string[] }>();
    for (const host of new Set([...this.#wanted.keys(), ...this.#list.hosts()])) {
      const served = this.#list.get(host);
      const wanted = this.#wanted.get(host);
      const certificate = wanted === undefined || this.#canLoad(wanted) ? wanted : this.#ownCertificate(host);
      const [from, to] = [served && certificateId(served), certificate && certificateId(certificate)];
      if (from === to) continue;
      const owner = this.#owners.get(host) ?? this.#servedOwners.get(host) ?? "";
      const key = `${from} ${to} ${owner}`;
      if (!changes.has(key)) changes.set(key, { owner, certificate, hosts: [] });
      changes.get(key)!.hosts.push(host);
    }
    for (const change of changes.values()) for (const hosts of hostGroups(change.hosts)) yield { ...change, hosts };
  }

  /** Returns its cost in steps. */
  async #run({ owner, hosts, certificate }: Step): Promise<number> {
    const { control } = this.#options;
    if (certificate === undefined) {
      await this.#list.remove(control, hosts);
    } else if (this.#isLarge(certificate) && this.#isUndecided(certificate)) {
      await this.#check([certificate]);
      // Otherwise a check that cannot run would be repeated without a pause.
      if (this.#isUndecided(certificate)) this.#unchecked.set(certificateId(certificate), this.#options.now() + RECHECK_MS);
      return CHECK_STEPS;
    } else if (this.#canLoad(certificate)) {
      const error = await this.#list.assign(control, hosts, certificate);
      if (error === undefined) for (const host of hosts) this.#servedOwners.set(host, owner);
      else this.#results.set(certificateId(certificate), error);
    }
    return 1;
  }

  /** Returns true if all are accepted. A check that cannot run, as with a full disk, decides nothing. */
  async #check(certificates: readonly Certificate[]): Promise<boolean> {
    try {
      const error = await this.#options.check(certificates);
      if (error === undefined || certificates.length === 1) for (const each of certificates) this.#results.set(certificateId(each), error);
      return error === undefined;
    } catch {
      return false;
    }
  }

  /** A host that has passed to another owner does not keep its certificate. */
  #ownCertificate(host: string): Certificate | undefined {
    return this.#servedOwners.get(host) === this.#ownerOf(host) ? this.#list.get(host) : undefined;
  }

  #ownerOf(host: string): string {
    return this.#owners.get(host) ?? "";
  }

  /** Whether a step can make progress with it. */
  #canLoad(certificate: Certificate): boolean {
    if (this.#unchecked.has(certificateId(certificate))) return false;
    return this.#list.has(certificate) || this.#isUndecided(certificate) || (this.#isAccepted(certificate) && !this.#isLarge(certificate));
  }

  #isUndecided(certificate: Certificate): boolean {
    return !this.#list.has(certificate) && !this.#results.has(certificateId(certificate));
  }

  #isAccepted(certificate: Certificate): boolean {
    return !this.#isUndecided(certificate) && this.#results.get(certificateId(certificate)) === undefined;
  }

  #isLarge(certificate: Certificate): boolean {
    return pemOf(certificate).length > this.#options.maxLength;
  }
}
