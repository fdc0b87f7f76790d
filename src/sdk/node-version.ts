/**
 * Throws on a Node that is too old. Whoever imports this does so before all else; it runs on old ones, so it uses nothing
 * new and imports nothing.
 */
/** The project requires Node 26. Programs that were written against earlier releases may still run on 24, so that is not refused. */
const OLDEST_ACCEPTED = 24;

if (Number(process.versions.node.split(".")[0]) < OLDEST_ACCEPTED) {
  throw new Error(`mesarch needs Node 26 or newer; this is ${process.versions.node} (${process.execPath})`);
}

export {};
