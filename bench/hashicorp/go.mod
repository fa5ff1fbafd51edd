module hawser/bench

go 1.25.0
