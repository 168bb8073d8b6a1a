"""Lab 5: the student writes a service, and the grader plays its clients and Raft."""
