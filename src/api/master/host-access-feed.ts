/**
 * Sends the confirmed agents the hosts that may reach private ports, at a bounded rate (19.6).
 *
 * The list has two parts: the sources from the registry, and the hosts of the masters. The first grows with the cluster, and a failover
 * changes only the second. So the first part is omitted for an agent that already has it.
 *
 * The agent's report has the digest of that part. An agent that no longer has the omitted sources closes its stream, and reports again.
 */
import { hash } from "node:crypto";
import { parseHostPort } from "../../core/model/network/host-port.ts";
import type { Clock } from "../../util/async/clock.ts";
import { sameContent } from "../../util/base/same-content.ts";
import type { MasterList } from "../../wire/gen/mesarch/v1/agents.ts";
import type { HostAccess } from "../../wire/gen/mesarch/v1/network.ts";

const TURN_MS = 20;
const BYTES_PER_TURN = 512 * 1024;
/** The cost of a message apart from its sources. It limits a turn to about 1,000 agents. */
const MESSAGE_BYTES = 512;
/** The changes during a pass over the agents and this pause after it are sent together. */
const PAUSE_MS = 200;
/** In base64, which makes 72 bits. */
const DIGEST_LENGTH = 12;

/** The two messages for one state of the list. */
interface Setting {
  readonly whole: HostAccess;
  /** For an agent that has the same digest. */
  readonly short: HostAccess;
  /** About the size of the public ports, which both have. */
  readonly portsLength: number;
}

export interface HostAccessFeedDeps<Stream> {
  readonly clock: Clock;
  /** Undefined while this master does not lead. */
  readonly read: () => HostAccess | undefined;
  readonly masters: () => MasterList | undefined;
  readonly send: (stream: Stream, access: HostAccess) => void;
}

export class HostAccessFeed<Stream> {
  readonly #deps: HostAccessFeedDeps<Stream>;
  /** The setting that was last sent to each confirmed agent. */
  readonly #sent = new Map<Stream, Setting>();
  /** The digest of the list that each agent has. Older agents have no entry. */
  readonly #digests = new Map<Stream, string | undefined>();
  #inputs: { readonly stored: HostAccess; readonly masters: MasterList | undefined } | undefined;
  #current: Setting | undefined;
  /** Set during a pass and its pause. */
  #cancel: (() => void) | undefined;

  constructor(deps: HostAccessFeedDeps<Stream>) {
    this.#deps = deps;
  }

  /** Call it for each report. Once a list has been sent, that list counts, because a report may have crossed it. */
  reported(stream: Stream, digest: string | undefined): void {
    if (digest !== undefined && digest.length <= DIGEST_LENGTH && !this.#sent.has(stream)) this.#digests.set(stream, digest);
  }

  /** Call it before the agent's confirmation. */
  add(stream: Stream): void {
    this.refresh();
    if (this.#current !== undefined) this.#send(stream, this.#current);
  }

  delete(stream: Stream): void {
    this.#sent.delete(stream);
    this.#digests.delete(stream);
  }

  /** Call it when the sessions of a leadership end. */
  clear(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    this.#inputs = undefined;
    this.#current = undefined;
    this.#sent.clear();
    this.#digests.clear();
  }

  /** Call it when the list may have changed. It is cheap if it has not. */
  refresh(): void {
    if (this.#cancel !== undefined) return;
    const [stored, masters] = [this.#deps.read(), this.#deps.masters()];
    if (stored === undefined || (stored === this.#inputs?.stored && masters === this.#inputs.masters)) return;
    this.#inputs = { stored, masters };
    const setting = settingOf(stored, masters);
    const previous = this.#current?.whole;
    if (sameContent(setting.whole, previous)) return;
    this.#current = setting;
    if (this.#sent.size > 0) this.#sendTurn(this.#sent.entries(), setting);
  }

  #sendTurn(remaining: MapIterator<[Stream, Setting]>, setting: Setting): void {
    const { clock } = this.#deps;
    for (let bytes = 0; bytes < BYTES_PER_TURN; bytes += MESSAGE_BYTES) {
      const entry = remaining.next().value;
      if (entry === undefined) {
        this.#cancel = clock.after(PAUSE_MS, () => {
          this.#cancel = undefined;
          this.refresh();
        });
        return;
      }
      const [stream, sent] = entry;
      if (sent !== setting) bytes += this.#send(stream, setting);
    }
    this.#cancel = clock.after(TURN_MS, () => this.#sendTurn(remaining, setting));
  }

  /** Returns about how many bytes it sent. */
  #send(stream: Stream, setting: Setting): number {
    const { whole, short } = setting;
    const message = this.#digests.get(stream) === whole.digest ? short : whole;
    if (this.#digests.has(stream)) this.#digests.set(stream, whole.digest);
    this.#sent.set(stream, setting);
    this.#deps.send(stream, message);
    return message.sources.length + setting.portsLength;
  }
}

function settingOf(stored: HostAccess, list: MasterList | undefined): Setting {
  if (!stored.isRestricted) return { whole: stored, short: stored, portsLength: 0 };
  const hosts = (list?.masters ?? []).flatMap(({ address }) => parseHostPort(address)?.host ?? []);
  const added = new Set(hosts.sort()).difference(new Set(stored.sources.split(" ")));
  const sources = [stored.sources, ...added].filter((part) => part !== "").join(" ");
  const whole = { ...stored, sources, digest: hash("sha256", stored.sources, "base64").slice(0, DIGEST_LENGTH) };
  const omittedLength = stored.sources.length;
  return {
    whole,
    short: { ...whole, sources: sources.slice(omittedLength), omittedLength },
    portsLength: JSON.stringify(stored.publicPorts)?.length ?? 0,
  };
}
