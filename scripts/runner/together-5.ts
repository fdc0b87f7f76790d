/** The entry file of the fifth shared test process (see together.ts). AVA starts one process per file. */
import "./together.ts";
