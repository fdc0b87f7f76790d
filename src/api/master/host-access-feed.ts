/** Sends the confirmed agents the hosts that may reach private ports, at a bounded rate (19.6). */
import { parseHostPort } from "../../core/model/network/host-port.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { MasterList } from "../../wire/gen/mesarch/v1/agents.ts";
import type { HostAccess } from "../../wire/gen/mesarch/v1/network.ts";

const TURN_MS = 20;
const BYTES_PER_TURN = 512 * 1024;
/** The cost of a message apart from its sources. It limits a turn to about 1,000 agents. */
const MESSAGE_BYTES = 512;
/** The changes during a pass over the agents and this pause after it are sent together. */
const PAUSE_MS = 200;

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
  readonly #sent = new Map<Stream, HostAccess>();
  #inputs: { readonly stored: HostAccess; readonly masters: MasterList | undefined } | undefined;
  #current: HostAccess | undefined;
  /** Set during a pass and its pause. */
  #cancel: (() => void) | undefined;

  constructor(deps: HostAccessFeedDeps<Stream>) {
    this.#deps = deps;
  }

  /** Call it before the agent's confirmation. */
  add(stream: Stream): void {
    this.refresh();
    if (this.#current !== undefined) this.#send(stream, this.#current);
  }

  delete(stream: Stream): void {
    this.#sent.delete(stream);
  }

  /** Call it when the sessions of a leadership end. */
  clear(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    this.#inputs = undefined;
    this.#current = undefined;
    this.#sent.clear();
  }

  /** Call it when the list may have changed. It is cheap if it has not. */
  refresh(): void {
    if (this.#cancel !== undefined) return;
    const [stored, masters] = [this.#deps.read(), this.#deps.masters()];
    if (stored === undefined || (stored === this.#inputs?.stored && masters === this.#inputs.masters)) return;
    this.#inputs = { stored, masters };
    const access = withMasters(stored, masters);
    if (access.isRestricted === this.#current?.isRestricted && access.sources === this.#current.sources) return;
    this.#current = access;
    if (this.#sent.size > 0) this.#sendTurn(this.#sent.entries(), access);
  }

  #sendTurn(remaining: MapIterator<[Stream, HostAccess]>, access: HostAccess): void {
    const { clock } = this.#deps;
    for (let bytes = 0; bytes < BYTES_PER_TURN; bytes += MESSAGE_BYTES + access.sources.length) {
      const entry = remaining.next().value;
      if (entry === undefined) {
        this.#cancel = clock.after(PAUSE_MS, () => {
          this.#cancel = undefined;
          this.refresh();
        });
        return;
      }
      const [stream, sent] = entry;
      if (sent !== access) this.#send(stream, access);
    }
    this.#cancel = clock.after(TURN_MS, () => this.#sendTurn(remaining, access));
  }

  #send(stream: Stream, access: HostAccess): void {
    this.#sent.set(stream, access);
    this.#deps.send(stream, access);
  }
}

function withMasters(access: HostAccess, list: MasterList | undefined): HostAccess {
  if (!access.isRestricted) return access;
  const hosts = (list?.masters ?? []).flatMap(({ address }) => parseHostPort(address)?.host ?? []);
  const sources = new Set([...access.sources.split(" "), ...hosts.sort()]);
  sources.delete("");
  return { isRestricted: true, sources: [...sources].join(" ") };
}
