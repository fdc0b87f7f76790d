/**
 * The certificates of one HAProxy worker. Each is loaded once, and the entries of a list name the hosts that it serves:
 *
 *     placeholder.pem !*
 *     3f9a….pem a.shop.example b.shop.example
 *
 * These SNI filters keep a certificate from being used for its other names, which may belong to other owners.
 */
import { certificateId } from "../../frameworks/routing/certificate-ids.ts";
import type { Certificate } from "../../frameworks/routing/table.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { pemOf } from "../valid-table.ts";
import type { Control } from "./control.ts";
import { CERTIFICATE_LIST, certificateFile } from "./names.ts";
import { placeholderPem } from "./placeholder.ts";

interface Entry {
  readonly certificate: Certificate;
  readonly hosts: readonly string[];
  /** HAProxy numbers the entries, and never reuses a number. */
  readonly line: number;
}

type Runner = Pick<Control, "run">;

/** An entry must fit into a command, and have fewer than 2,048 words. */
const MAX_HOSTS_LENGTH = 4_000;

const fileOf = (certificate: Certificate): string => certificateFile(certificateId(certificate));

/** Splits the hosts into groups that each fit into an entry. */
export function hostGroups(hosts: Iterable<string>): string[][] {
  const groups: string[][] = [];
  let length = Infinity;
  for (const host of hosts) {
    if (length + host.length > MAX_HOSTS_LENGTH) {
      groups.push([]);
      length = 0;
    }
    groups.at(-1)!.push(host);
    length += host.length + 1;
  }
  return groups;
}

export class CertificateList {
  readonly #byHost = new Map<string, Entry>();
  readonly #byFile = new Map<string, Set<Entry>>();
  #lastLine: number = 1;

  constructor(byHost: ReadonlyMap<string, Certificate>) {
    for (const hosts of Map.groupBy(byHost.keys(), (host) => certificateId(byHost.get(host)!)).values()) {
      for (const group of hostGroups(hosts)) this.#remember(byHost.get(group[0]!)!, group);
    }
  }

  /** Yields the paths and contents of the files from which a worker starts. Call it before any change. */
  *files(): Generator<[string, string]> {
    const placeholder = certificateFile("placeholder");
    let list = `${placeholder} !*\n`;
    yield [placeholder, placeholderPem()];
    for (const [file, entries] of this.#byFile) {
      yield [file, `${pemOf([...entries][0]!.certificate)}\n`];
      for (const { hosts } of entries) list += `${file} ${hosts.join(" ")}\n`;
    }
    yield [CERTIFICATE_LIST, list];
  }

  hosts(): Iterable<string> {
    return this.#byHost.keys();
  }

  get(host: string): Certificate | undefined {
    return this.#byHost.get(host)?.certificate;
  }

  has(certificate: Certificate): boolean {
    return this.#byFile.has(fileOf(certificate));
  }

  /**
   * Serves one of `hostGroups` with the certificate. If HAProxy refuses the certificate, nothing changes, and the result is the reason.
   * After a rejection, the worker's state is unknown.
   */
  async assign(control: Runner, hosts: readonly string[], certificate: Certificate): Promise<string | undefined> {
    const file = fileOf(certificate);
    const isNew = !this.has(certificate);
    // Each entry has a TLS context of its own, so the latest one is filled up first.
    const latest = [...(this.#byFile.get(file) ?? [])].at(-1)?.hosts ?? [];
    const merged = hostGroups([...latest, ...hosts]).length === 1 ? [...latest, ...hosts] : hosts;
    const replaced = this.#entriesOf(merged);
    if (isNew) await control.run({ line: `new ssl cert ${file}`, success: /New empty certificate store/ });
    try {
      if (isNew) await control.run({ line: `set ssl cert ${file}`, payload: pemOf(certificate), success: /Transaction created/ });
      if (isNew) await control.run({ line: `commit ssl cert ${file}`, success: /Success!/ });
      await this.#add(control, certificate, merged);
    } catch (error) {
      if (!isNew || !(error instanceof MesarchError) || error.code !== "refused") throw error;
      await control.run({ line: `abort ssl cert ${file}`, success: /Transaction aborted|No ongoing transaction/ });
      await deleteFile(control, file);
      return error.message;
    }
    for (const entry of replaced) await this.#shrink(control, entry);
    return undefined;
  }

  async remove(control: Runner, hosts: readonly string[]): Promise<void> {
    const entries = this.#entriesOf(hosts);
    for (const host of hosts) this.#byHost.delete(host);
    for (const entry of entries) await this.#shrink(control, entry);
  }

  #entriesOf(hosts: readonly string[]): Set<Entry> {
    return new Set(hosts.flatMap((host) => this.#byHost.get(host) ?? []));
  }

  /** An entry cannot be edited. Its remaining hosts get a new one before it is deleted, so that no handshake fails. */
  async #shrink(control: Runner, entry: Entry): Promise<void> {
    const file = fileOf(entry.certificate);
    const remaining = entry.hosts.filter((host) => this.#byHost.get(host) === entry);
    if (remaining.length > 0) await this.#add(control, entry.certificate, remaining);
    await control.run({ line: `del ssl crt-list ${CERTIFICATE_LIST} ${file}:${entry.line}`, success: /deleted in crtlist/ });
    const entries = this.#byFile.get(file)!;
    entries.delete(entry);
    if (entries.size > 0) return;
    this.#byFile.delete(file);
    await deleteFile(control, file);
  }

  async #add(control: Runner, certificate: Certificate, hosts: readonly string[]): Promise<void> {
    await control.run({ line: `add ssl crt-list ${CERTIFICATE_LIST}`, payload: `${fileOf(certificate)} ${hosts.join(" ")}`, success: /Success!/ });
    this.#remember(certificate, hosts);
  }

  #remember(certificate: Certificate, hosts: readonly string[]): void {
    const file = fileOf(certificate);
    const entry = { certificate, hosts, line: ++this.#lastLine };
    this.#byFile.set(file, (this.#byFile.get(file) ?? new Set<Entry>()).add(entry));
    for (const host of hosts) this.#byHost.set(host, entry);
  }
}

function deleteFile(control: Runner, file: string): Promise<void> {
  return control.run({ line: `del ssl cert ${file}`, success: /' deleted!/ });
}
