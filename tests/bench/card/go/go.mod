module follower

go 1.21

require hawser v0.0.0

replace hawser => ../../../../adapters/go
