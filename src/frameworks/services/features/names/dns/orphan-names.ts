/** Finds by its DNS name the id of a service that has instances without records, as after a restore of etcd. */
import { taskName } from "../../../launch/task-info.ts";
import { mesosDnsLabel } from "./mesos-dns-names.ts";
import { NameTree } from "./name-tree.ts";

export class OrphanNames {
  /** By name, and by the label in Mesos-DNS. A name that several ids have leads to none, because their owners may differ. */
  #ids = new Map<string, string | undefined>();
  #tree = new NameTree();
  #revision: number = 0;

  update({ revision, ids }: { readonly revision: number; readonly ids: Iterable<string> }): void {
    if (revision === this.#revision) return;
    this.#revision = revision;
    this.#ids = new Map();
    this.#tree = new NameTree();
    for (const id of ids) {
      const name = taskName(id);
      this.#tree.add(name);
      for (const each of new Set([name, mesosDnsLabel(name)])) this.#ids.set(each, this.#ids.has(each) ? undefined : id);
    }
  }

  idOf(name: string): string | undefined {
    return this.#ids.get(name);
  }

  hasDescendants(name: string): boolean {
    return this.#tree.hasDescendants(name);
  }
}
