import { expectCells } from "./expect-cells.ts";
import { lossGoals, speedGoals } from "./goals.ts";

expectCells([...speedGoals.cells, ...lossGoals.cells]);
