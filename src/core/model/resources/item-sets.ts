/** Sets of strings, such as device names: sorted lists without duplicates, so equal sets are equal lists. */
import { type Checked, accept, refuse } from "../checked.ts";

export type ItemSet = readonly string[];

/** Items of one set: every change of what is free on an agent copies them. */
export const MAX_ITEMS = 1000;

/** Sorts items into a set; refuses duplicates and items that the text form could not carry. */
export function itemSetOf(items: readonly string[]): Checked<ItemSet> {
  if (items.length > MAX_ITEMS) return refuse(`a set has more than ${MAX_ITEMS} items`);
  const sorted = [...items].sort();
  for (let i = 0; i < sorted.length; i++) {
    const item = sorted[i]!;
    if (item === "") return refuse("a set has an empty item");
    if (/[\s,;{}]/.test(item)) return refuse(`set item '${item}' contains white space or one of , ; { }`);
    if (i > 0 && item === sorted[i - 1]) return refuse(`set item '${item}' appears twice`);
  }
  return accept(sorted);
}

/** Reads `{a, b}`. `{}` is empty. */
export function parseItemSet(text: string): Checked<ItemSet> {
  const inner = /^\{(.*)\}$/s.exec(text)?.[1];
  if (inner === undefined) return refuse(`'${text}' is not a set, such as {a,b}`);
  return inner.trim() === "" ? accept([]) : itemSetOf(inner.split(",").map((item) => item.trim()));
}

export function itemSetText(set: ItemSet): string {
  return `{${set.join(",")}}`;
}

/** The items of all of them. */
export function unionOfSets(...sets: readonly ItemSet[]): ItemSet {
  return [...new Set(sets.flat())].sort();
}

export function differenceOfSets(a: ItemSet, b: ItemSet): ItemSet {
  const without = new Set(b);
  return a.filter((item) => !without.has(item));
}

/** Whether every item of `b` is in `a`. */
export function includesSet(a: ItemSet, b: ItemSet): boolean {
  if (b.length > a.length) return false;
  const items = new Set(a);
  return b.every((item) => items.has(item));
}

export function setsMeet(a: ItemSet, b: ItemSet): boolean {
  const items = new Set(a);
  return b.some((item) => items.has(item));
}
