import { expectCells } from "./expect-cells.ts";
import { hostFailures, hostGoals } from "./hypervisors.ts";

expectCells([...hostFailures.cells, ...hostGoals.cells]);
