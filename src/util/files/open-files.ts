/** Returns this process's soft limit on open file descriptors, or Infinity if it has none. */
export function openFileLimit(): number {
  return (allowed ??= softLimit());
}

/** Cached, because the limit comes from a diagnostic report that takes milliseconds to generate. */
let allowed: number | undefined;

function softLimit(): number {
  const report = process.report as typeof process.report & { excludeNetwork: boolean };
  const before = report.excludeNetwork;
  // Otherwise the report resolves the host names of all peers.
  report.excludeNetwork = true;
  const { userLimits } = report.getReport() as { readonly userLimits?: { readonly open_files?: { readonly soft?: number | string } } };
  report.excludeNetwork = before;
  const soft = Number(userLimits?.open_files?.soft);
  return soft > 0 ? soft : Infinity;
}
