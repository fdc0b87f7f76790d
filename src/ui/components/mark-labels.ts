/** Places the labels above the numbered lines of a chart. */

interface Mark {
  readonly number: number;
  readonly x: number;
}

export interface MarkLabel {
  readonly text: string;
  readonly left: number;
  readonly right: number;
}

const GAP = 2;

/** Marks whose labels would overlap share one, such as "2–4", which spans all their lines. `marks` are ordered from left to right. */
export function markLabels(marks: readonly Mark[], widthOf: (text: string) => number): MarkLabel[] {
  const labelOf = (first: Mark, last: Mark): MarkLabel & { readonly first: Mark } => {
    const text = first === last ? String(first.number) : `${first.number}–${last.number}`;
    const middle = (first.x + last.x) / 2;
    const half = Math.max(widthOf(text), last.x - first.x + 2 * GAP) / 2;
    return { first, text, left: middle - half, right: middle + half };
  };
  const labels: ReturnType<typeof labelOf>[] = [];
  for (const mark of marks) {
    let label = labelOf(mark, mark);
    // A merged label is wider, so it may reach the one before it, too.
    while (labels.length > 0 && labels.at(-1)!.right + GAP > label.left) label = labelOf(labels.pop()!.first, mark);
    labels.push(label);
  }
  return labels;
}
