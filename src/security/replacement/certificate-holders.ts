/**
 * The clients that have a stream open to this master, and the CA that each depends on (1.10). Agents and the SDK keep a stream to every
 * master, so a new leader knows about them, and nothing has to be stored.
 *
 *   the stream's client reports                   the master
 *   a certificate of an old CA                    asks it to renew, and counts it as pending
 *   the only CA, but it trusts forgotten ones     asks it to renew, which removes those
 *   any other CA                                  does nothing: the client is up to date, or this master lags behind
 *   nothing                                       judges it by the same identity's latest report or connection from that host
 */
import type { Clock } from "../../util/async/clock.ts";
import type { HolderStream } from "../../core/interfaces/identities.ts";
import type { EdgeCaller } from "../../core/model/access/caller.ts";
import type { HeldAuthority, Renewals, Renewals_Holder as Holder } from "../../wire/gen/mesarch/v1/credentials.ts";
import { RenewalQueue, type RenewalRequest } from "./renewal-queue.ts";

/** Clients connect to a restarted master, or to a new leader, within a few seconds. */
const STARTUP_MS = 10_000;
const MAX_EXAMPLES = 10;
const MAX_REMEMBERED = 50_000;
/** The names of the built-in CAs are shorter. */
const MAX_NAME_LENGTH = 64;

interface Stream extends Omit<Holder, "renewsOnRequest"> {
  /** The id of the identity, or an agent's principal. */
  readonly id: string;
  /** An identity file may have been copied to several hosts, and each copy needs its own renewal. */
  readonly key: string;
  /** The issuer of the connection's certificate. A connection outlives a renewal. */
  readonly issuer: string;
  report?: { readonly held: HeldAuthority; readonly request: RenewalRequest };
}

export class CertificateHolders implements Disposable {
  readonly #clock: Clock;
  readonly #queue: RenewalQueue;
  readonly #streams = new Set<Stream>();
  /** The latest known issuer, by a stream's key. The least recently updated comes first. */
  readonly #latest = new Map<string, string>();
  /** The names of the trusted CAs. The last one issues. */
  #names: readonly string[] = [];
  #startedAt: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#queue = new RenewalQueue(clock);
  }

  /** Call it when this master issues with the last of these CAs. */
  setAuthorities(names: readonly string[]): void {
    this.#startedAt ??= this.#clock.now();
    this.#names = names;
    for (const stream of this.#streams) this.#review(stream);
  }

  /** Call it when this master becomes the leader. A client of the Mesos API connects only then. */
  expectClients(): void {
    this.#startedAt = this.#clock.now();
  }

  /** Returns undefined unless the caller has a certificate of a built-in CA. Masters renew their own. */
  follow({ kind, principal, credential }: EdgeCaller, host: string): HolderStream | undefined {
    if (credential?.type !== "certificate" || credential.issuer === undefined || kind === undefined || kind === "master") return undefined;
    const { issuer } = credential;
    const id = kind === "agent" ? principal : credential.id;
    const stream: Stream = { kind, principal, host, id, key: kind === "agent" ? id : `${id} ${host}`, issuer };
    this.#streams.add(stream);
    if (issuer === this.#names.at(-1) || !this.#latest.has(stream.key)) this.#remember(stream.key, issuer);
    const withdraw = (): void => stream.report && this.#queue.delete(stream.report.request);
    return {
      report: ({ issuer: reported, trustsOthers }, request) => {
        if (!this.#streams.has(stream)) return;
        withdraw();
        stream.report = { held: { issuer: reported.slice(0, MAX_NAME_LENGTH), trustsOthers }, request };
        this.#remember(stream.key, stream.report.held.issuer);
        this.#review(stream);
      },
      close: () => {
        withdraw();
        this.#streams.delete(stream);
      },
    };
  }

  renewals(): Renewals {
    if (this.#names.length < 2) return { connected: 0, pending: 0, renewing: 0, examples: [], isStarting: false };
    const connected = new Set<string>();
    const pending = new Map<string, Holder>();
    for (const stream of this.#streams) {
      const { key, kind, principal, host, report } = stream;
      connected.add(key);
      if (this.#isOld(this.#issuerOf(stream)) && (report !== undefined || !pending.has(key)))
        pending.set(key, { kind, principal, host, renewsOnRequest: report !== undefined });
    }
    const holders = [...pending.values()];
    return {
      connected: connected.size,
      pending: holders.length,
      renewing: holders.filter(({ renewsOnRequest }) => renewsOnRequest).length,
      examples: holders.slice(0, MAX_EXAMPLES),
      isStarting: this.#clock.now() < this.#startedAt! + STARTUP_MS,
    };
  }

  /** The issuers of the connected identities, by id. Among copies of one identity, an old CA takes precedence. */
  connectedIssuers(): Map<string, string> {
    const issuers = new Map<string, string>();
    for (const stream of this.#streams) {
      if (stream.kind !== "agent" && !this.#isOld(issuers.get(stream.id))) issuers.set(stream.id, this.#issuerOf(stream));
    }
    return issuers;
  }

  /** Undefined if the agent has not connected since this master started. */
  lastIssuerOfAgent(principal: string): string | undefined {
    return this.#latest.get(principal);
  }

  #issuerOf({ key, issuer, report }: Stream): string {
    if (report !== undefined) return report.held.issuer;
    const latest = this.#latest.get(key);
    return latest !== undefined && latest === this.#names.at(-1) ? latest : issuer;
  }

  #isOld(issuer: string | undefined): boolean {
    return issuer !== undefined && issuer !== this.#names.at(-1) && this.#names.includes(issuer);
  }

  #review({ report }: Stream): void {
    if (report === undefined) return;
    const { issuer, trustsOthers } = report.held;
    const trustsForgotten = trustsOthers && this.#names.length === 1 && issuer === this.#names[0];
    if (this.#isOld(issuer) || trustsForgotten) this.#queue.add(report.request);
    else this.#queue.delete(report.request);
  }

  #remember(key: string, issuer: string): void {
    this.#latest.delete(key);
    this.#latest.set(key, issuer);
    if (this.#latest.size > MAX_REMEMBERED) this.#latest.delete(this.#latest.keys().next().value!);
  }

  [Symbol.dispose](): void {
    this.#queue[Symbol.dispose]();
  }
}
