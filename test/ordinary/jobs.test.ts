import { expectCells } from "./expect-cells.ts";
import { jobs } from "./jobs.ts";

expectCells(jobs.cells);
