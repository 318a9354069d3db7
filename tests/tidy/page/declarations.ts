// Compiles only if the module for pages passes the type check, and has exactly the exports and members that it declares.
import type * as code from "../../../server/package/page/pipit.js";
import type * as declared from "../../../server/package/page/types.js";
import type * as latestCode from "../../../server/package/page/latest/latest.js";
import type * as latest from "../../../server/package/page/latest/types.js";
import type * as yjsCode from "../../../server/package/page/yjs/provider.js";
import type * as yjs from "../../../server/package/page/yjs/types.js";

// Parameters become tuples, because TypeScript compares those of methods loosely.
type Members<T> = { [K in keyof T]: T[K] extends (...values: infer P) => infer R ? [Required<P>, P["length"], R] : T[K] };
type Same<A, B> = [A, B, keyof A, keyof B] extends [B, A, keyof B, keyof A] ? true : false;
type Holds<T extends true> = T;

export type Checks = [
  Holds<Same<keyof typeof code, keyof typeof declared>>,
  Holds<Same<Members<code.Pipit>, Members<declared.Pipit>>>,
  Holds<Same<Members<code.SendError>, Members<declared.SendError>>>,
  Holds<Same<ConstructorParameters<typeof code.Pipit>, ConstructorParameters<typeof declared.Pipit>>>,
  Holds<Same<ConstructorParameters<typeof code.SendError>, ConstructorParameters<typeof declared.SendError>>>,
  Holds<Same<keyof typeof latestCode, keyof typeof latest>>,
  Holds<Same<Members<latestCode.Latest>, Members<latest.Latest>>>,
  Holds<Same<ConstructorParameters<typeof latestCode.Latest>, ConstructorParameters<typeof latest.Latest>>>,
  Holds<Same<keyof typeof yjsCode, keyof typeof yjs>>,
  Holds<Same<Members<yjsCode.PipitProvider>, Members<yjs.PipitProvider>>>,
  Holds<Same<ConstructorParameters<typeof yjsCode.PipitProvider>, ConstructorParameters<typeof yjs.PipitProvider>>>,
  Holds<Same<Members<Pick<typeof yjsCode, "compact">>, Members<Pick<typeof yjs, "compact">>>>,
];
