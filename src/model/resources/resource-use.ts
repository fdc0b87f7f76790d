import { ResourceBag } from "./resource-bag.ts";
import { Resources } from "./resources.ts";

/** What the tasks of one framework use of an agent in one role. The registry and the allocator both count it this way. */
export class ResourceUse {
  used = Resources.none;
  /** Used a second time: ports or set items already in `used`. Only after an agent brought clashing tasks. */
  readonly clashing = new ResourceBag();

  get isEmpty(): boolean {
    return this.used.isEmpty && this.clashing.isEmpty;
  }

  use(resources: Resources): void {
    if (this.used.meets(resources)) this.clashing.add(resources);
    else this.used = this.used.add(resources);
  }

  /** False, and nothing changes, if they are not in use. */
  release(resources: Resources): boolean {
    if (this.clashing.take(resources)) return true;
    const left = this.used.subtract(resources);
    if (left === undefined) return false;
    this.used = left;
    return true;
  }
}
