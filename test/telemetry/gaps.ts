/** Finds the structural defects of a trace. */
interface Linked {
  readonly name: string;
  readonly spanId: string;
  readonly parentSpanId?: string;
}

/** Reports a trace without exactly one root, and spans whose parent is missing. `known`: an external parent span that we do not export. */
export function gaps(spans: readonly Linked[], known: string | undefined): string[] {
  const ids = new Set(spans.map(({ spanId }) => spanId));
  const roots = new Set(spans.filter(({ parentSpanId }) => !parentSpanId || parentSpanId === known).map(({ spanId }) => spanId));
  const orphans = spans.filter(({ parentSpanId }) => parentSpanId && parentSpanId !== known && !ids.has(parentSpanId));
  return [...(roots.size === 1 ? [] : [`${roots.size} beginnings`]), ...orphans.map(({ name }) => `${name} without its parent`)];
}
