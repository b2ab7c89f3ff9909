import { expectCells } from "./expect-cells.ts";
import { lossGoals, speedGoals, supplyGoals } from "./goals.ts";

expectCells([...speedGoals.cells, ...lossGoals.cells, ...supplyGoals.cells]);
