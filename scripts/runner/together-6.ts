/** The entry file of the sixth shared test process (see together.ts). AVA starts one process per file. */
import "./together.ts";
