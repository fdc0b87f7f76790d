/**
 * Modules that take long to load and that most commands never need. Each is imported once: a second `import()` would look for its file
 * again, which an upgrade of the package may have removed.
 */
let certificates: Promise<typeof import("./certificates.ts")> | undefined;
let jose: Promise<typeof import("jose")> | undefined;

export function loadCertificates(): Promise<typeof import("./certificates.ts")> {
  return (certificates ??= import("./certificates.ts"));
}

export function loadJose(): Promise<typeof import("jose")> {
  return (jose ??= import("jose"));
}
