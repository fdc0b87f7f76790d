/** Reads the tables of a page in docs/reference. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

export const readReference = (name: string): string => readFileSync(join(import.meta.dirname, "../../docs/reference", name), "utf8");

/** The rows of the tables whose first column has that title. `names` are the code spans of the first cell, and `cells` are the others. */
export function rowsOf(text: string, title: string): { names: string[]; cells: string[] }[] {
  const tables = text.split("\n\n").filter((block) => block.startsWith(`| ${title} |`));
  return tables.flatMap((table) =>
    table
      .trim()
      .split("\n")
      .slice(2)
      .map((line) => {
        const [first, ...cells] = line.slice(2, -2).split(" | ");
        return { names: Array.from(first.matchAll(/`([^`]+)`/g), ([, name]) => name), cells };
      }),
  );
}

export const missingFrom = (list: Iterable<string>, wanted: Iterable<string>): string[] => [...new Set(wanted).difference(new Set(list))];
