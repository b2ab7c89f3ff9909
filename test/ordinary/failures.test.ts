import { expectCells } from "./expect-cells.ts";
import { controlPlaneFailures, workerFailures } from "./failures.ts";

expectCells(workerFailures.cells.filter(({ row }) => row !== "hang"));
expectCells(controlPlaneFailures.cells);
