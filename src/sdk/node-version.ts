/**
 * Throws on a Node that is too old. Whoever imports this does so before all else; it runs on old ones, so it uses nothing
 * new and imports nothing.
 */
const OLDEST_ACCEPTED = 26;

if (Number(process.versions.node.split(".")[0]) < OLDEST_ACCEPTED) {
  throw new Error(`mesarch needs Node ${OLDEST_ACCEPTED} or newer; this is ${process.versions.node} (${process.execPath})`);
}

export {};
