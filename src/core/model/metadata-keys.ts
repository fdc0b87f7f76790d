/** Keys of the gRPC metadata that errors of ours bring. */

/** The code of ours, exactly. */
export const CODE_KEY = "mesarch-code";
/** What to do next. */
export const REMEDY_KEY = "mesarch-remedy";
/** A standby's hint: where the leader is. */
export const LEADER_KEY = "mesarch-leader";
