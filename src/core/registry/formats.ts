/** Registry format versions (13.1). */

/** The only format that this release writes. Every row of formats 1 to 3 is valid in it, so no row is ever converted. */
export const NEWEST_FORMAT = 4;
/** Marks a registry that a snapshot is being restored into. Masters of every release refuse it, as they do any unknown format. */
export const RESTORING_FORMAT = 0xffff_ffff;
