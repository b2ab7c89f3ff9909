import { expectCells } from "./expect-cells.ts";
import { jobsWithLonghorn, jobsWithRook } from "./planned-jobs.ts";

expectCells([...jobsWithRook.cells, ...jobsWithLonghorn.cells]);
