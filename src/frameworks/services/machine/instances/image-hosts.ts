/** Remembers which agents have run each image of an owner, so that a launch can name them as sources. */
import { MAX_IMAGE_PEERS } from "../../../../core/model/images/image-pins.ts";

const MAX_IMAGES = 10_000;

export class ImageHosts {
  /** By owner and digest. The entry that was reported longest ago is first. */
  readonly #addresses = new Map<string, readonly string[]>();

  /** Newest first. */
  get(principal: string, digest: string | undefined): readonly string[] {
    return this.#addresses.get(`${digest} ${principal}`) ?? [];
  }

  /** Returns all known addresses. Those of running instances come first, so `addresses` after the first have the lowest rank. */
  add(principal: string, digest: string, [first, ...others]: readonly string[]): readonly string[] {
    const known = this.get(principal, digest);
    if (first === undefined) return known;
    const key = `${digest} ${principal}`;
    const addresses = [...new Set([first, ...known, ...others])].slice(0, MAX_IMAGE_PEERS);
    this.#addresses.delete(key);
    this.#addresses.set(key, addresses);
    if (this.#addresses.size > MAX_IMAGES) this.#addresses.delete(this.#addresses.keys().next().value!);
    return addresses;
  }
}
