/** The entry file of the fourth shared test process (see together.ts). AVA starts one process per file. */
import "./together.ts";
