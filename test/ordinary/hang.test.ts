// This row has its own file, so that `npm test` can always run it.
import { expectCells } from "./expect-cells.ts";
import { workerFailures } from "./failures.ts";

expectCells(workerFailures.cells.filter(({ row }) => row === "hang"));
