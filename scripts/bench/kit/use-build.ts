/**
 * Makes the tests' clusters run the built program. From the sources, a daemon starts more slowly and needs about 45 MB more.
 * They make that choice when their modules are loaded, so this must be the first import.
 */
process.env["MESARCH_E2E_DIST"] = "1";
