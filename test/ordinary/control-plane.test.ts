import { expectCells } from "./expect-cells.ts";
import { controlPlaneFailures } from "./failures.ts";

expectCells(controlPlaneFailures.cells);
