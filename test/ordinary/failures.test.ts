import { expectCells } from "./expect-cells.ts";
import { workerFailures } from "./failures.ts";

expectCells(workerFailures.cells.filter(({ row }) => row !== "hang"));
