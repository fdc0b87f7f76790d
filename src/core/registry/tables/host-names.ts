/** The ids of the registered agents by their host name. Most names have one agent, and need no set. */
export class HostNames {
  /** The names that several agents have. */
  readonly shared: Map<string, Set<string>> = new Map();
  readonly #single: Map<string, string> = new Map();

  has(name: string): boolean {
    return this.#single.has(name) || this.shared.has(name);
  }

  /** Undefined stands for an agent that is not registered. */
  rename(id: string, before: string | undefined, after: string | undefined): void {
    if (before === after) return;
    if (before !== undefined) this.#remove(id, before);
    if (after !== undefined) this.#add(id, after);
  }

  #add(id: string, name: string): void {
    if (!this.has(name)) return void this.#single.set(name, id);
    const ids = this.shared.get(name) ?? new Set([this.#single.get(name)!]);
    this.#single.delete(name);
    this.shared.set(name, ids.add(id));
  }

  #remove(id: string, name: string): void {
    if (this.#single.delete(name)) return;
    const ids = this.shared.get(name)!;
    ids.delete(id);
    if (ids.size > 1) return;
    this.shared.delete(name);
    for (const last of ids) this.#single.set(name, last);
  }
}
