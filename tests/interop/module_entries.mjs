// All entries of the package for pages, and the copy of Yjs that they use. module_world.mjs bundles them for Node.
export { timesOf } from "../../server/package/page/core/token.js";
export { Latest } from "../../server/package/page/latest/latest.js";
export { Pipit, subjectToken } from "../../server/package/page/pipit.js";
export { compact, PipitProvider } from "../../server/package/page/yjs/provider.js";
export * as Y from "yjs";
