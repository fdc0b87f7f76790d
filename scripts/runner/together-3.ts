/** A third process of the same kind: AVA has one for each file. */
import "./together.ts";
